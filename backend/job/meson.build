job_lib = static_library('job', 'await.c', 'job.c', include_directories: root_inc, dependencies: wire)
job = declare_dependency(link_with: job_lib, dependencies: wire)
