/* guest/kvm/kvm - helpers shared within the KVM driver: the libvirt connection, error
 * translation, and building a GuestSummary from a domain.
 *
 * Private to the KVM driver. A domain's native identifier is its UUID in lower case, which
 * survives a rename. Functions here block; the caller chooses the thread. Any number of threads
 * may use one connection at once.
 *
 * started: libvirt does not report a domain's start time. It is the start time of the QEMU
 * process, found through libvirt's pid file in /run/libvirt/qemu (so it survives a restart of
 * the agent and of libvirt), and unknown (0) if there is no such file. */
#pragma once

#include "backend/base/error.h"
#include "backend/guest/driver.h"

#include <glib.h>
#include <libvirt/libvirt.h>
#include <libvirt/virterror.h>

struct _xmlDoc; /* KvmXml, see spec/xml.h */
typedef virConnect KvmConnection;
typedef virDomain KvmDomain;

/* Opens a connection; it has events and keepalives only where kvm_events_start() was called
 * before. Fails with WIRE_ERROR_UNAVAILABLE and a remedy. */
KvmConnection *kvm_connect(const char *uri, GError **error);
/* Like kvm_connect(), but returns a new reference to a connection that stays open until the
 * calling thread ends. Threads do not share one, since libvirtd serves only five calls of a
 * connection at once. It is replaced if it has broken. Not for a caller that counts on the
 * closing of its connection or sets its keepalive, nor for the child of a fork(). */
KvmConnection *kvm_thread_connection(const char *uri, GError **error);
/* Like kvm_connect(), but waits up to a minute for a restarting daemon. For cleanup that must
 * reach a VM. */
KvmConnection *kvm_connect_with_retry(const char *uri, GError **error);
/* define.c: virDomainDefineXMLFlags() for tasks; libvirt's last error is set on failure.
 *
 * If a task is killed during the call, libvirtd still completes it, at an unknown time. A
 * recovery that checked too early would remove the disks of a VM that appears a moment later.
 * So each call holds a marker while it runs. If kvm_recover_interrupted_define()
 * (GuestDriver.recover_define) finds a dead task's marker, it waits up to ten seconds from
 * libvirtd's first reply. */
KvmDomain *kvm_define(KvmConnection *connection, const char *text, unsigned flags);
/* Like kvm_define(), for a parsed definition. Returns whether it succeeded. */
gboolean kvm_define_xml(KvmConnection *connection, struct _xmlDoc *xml, unsigned flags);
/* virDomainAttachDeviceFlags(), holding a pending-call marker file as kvm_define() does. */
gboolean kvm_attach_device(KvmDomain *domain, const char *native, const char *text,
                           unsigned flags);
gboolean kvm_recover_interrupted_define(const GuestSettings *settings, const char *native,
                                        GError **error);
/* Call begin before writing a file for a new VM, and end after defining the VM. The file is
 * removed unless the VM was defined; after a kill, kvm_recover_interrupted_define() does it. */
void kvm_mark_file_to_delete_if_no_vm(const char *native, const char *path);
void kvm_keep_or_delete_marked_file(const char *native, gboolean defined);
/* Returns libvirt's host UUID, or NULL if unknown; libvirt refuses live migration between hosts
 * with the same one. The caller frees it. */
char *kvm_host_uuid(KvmConnection *connection);
void kvm_disconnect(KvmConnection *connection);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(KvmConnection, kvm_disconnect)

/* Fails with WIRE_ERROR_NOT_FOUND if the domain does not exist. */
KvmDomain *kvm_domain_find(KvmConnection *connection, const char *native, GError **error);
/* Like kvm_domain_find(), but succeeds with *domain NULL if the domain does not exist. */
gboolean kvm_domain_find_optional(KvmConnection *connection, const char *native,
                                  KvmDomain **domain, GError **error);
/* Finds the domain on kvm_thread_connection(), and holds a reference to that. */
KvmDomain *kvm_domain_open(const GuestSettings *settings, const char *native, GError **error);
void kvm_domain_free(KvmDomain *domain);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(KvmDomain, kvm_domain_free)

/* Freeing a libvirt object resets libvirt's last error. */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(virStream, virStreamFree)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(virStoragePool, virStoragePoolFree)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(virStorageVol, virStorageVolFree)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(virDomainSnapshot, virDomainSnapshotFree)

/* The virDomainXMLFlags for a definition that will be defined again: saved, with passwords. */
#define KVM_XML_EDITABLE (VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE)
/* A domain's definition, as text (g_free) or parsed; flags are virDomainXMLFlags. With
 * VIR_DOMAIN_XML_INACTIVE alone, it goes through snapshot/definition_cache.h. */
char *kvm_domain_xml_text(KvmDomain *domain, unsigned flags, GError **error);
struct _xmlDoc *kvm_domain_xml(KvmDomain *domain, unsigned flags, GError **error);
/* For reading only, and faster: see kvm_xml_parse_settings(). */
struct _xmlDoc *kvm_domain_settings_xml(KvmDomain *domain, unsigned flags, GError **error);

/* Returns the domain's persistent (saved) or live definition as a spec. */
GuestSpec *kvm_domain_spec(KvmDomain *domain, gboolean saved, GError **error);

/* Sets *error from this thread's libvirt error: the matching code, and the given text followed
 * by a colon and libvirt's message. */
void kvm_error_set(GError **error, const char *format, ...) G_GNUC_PRINTF(2, 3);

/* Like kvm_error_set(), but looks up the domain's name: "BEFOREvm NAME AFTER: ...". If the
 * caller fetched the name first, libvirt would reset its error. */
void kvm_domain_error_set(GError **error, KvmDomain *domain, const char *before,
                          const char *after);
/* Set the error and evaluate to FALSE or NULL, like wire_fail(). */
#define kvm_fail(...)             (kvm_error_set(__VA_ARGS__), FALSE)
#define kvm_fail_null(...)        (kvm_error_set(__VA_ARGS__), NULL)
#define kvm_domain_fail(...)      (kvm_domain_error_set(__VA_ARGS__), FALSE)
#define kvm_domain_fail_null(...) (kvm_domain_error_set(__VA_ARGS__), NULL)

/* Sets the error after virDomainDestroy() has failed, with advice if libvirt can never destroy
 * the domain. Returns FALSE. */
gboolean kvm_fail_cannot_destroy(GError **error, KvmDomain *domain, const char *after);

/* Reads the current state. */
gboolean kvm_state_read(KvmDomain *domain, GuestState *state, GError **error);

/* Translate libvirt's state and reason codes. saved: the domain has a managed save image. */
GuestState kvm_state_from_libvirt(int state, int reason, gboolean saved);
const char *kvm_state_reason(int state, int reason);

/* Reads a summary without addresses. Fails with WIRE_ERROR_NOT_FOUND if the domain is gone. */
GuestSummary *kvm_summary_read(KvmDomain *domain, GError **error);

/* Returns the PID of the named domain's QEMU, or 0. */
gint64 kvm_pid_read(const char *name);

/* The KVM driver's GuestDriver operations, each implemented in its own file. */
GuestObserver *kvm_observer_start(const GuestSettings *settings, GMainContext *context,
                                  const GuestEvents *events, gpointer user);
void kvm_observer_stop(GuestObserver *observer);
void kvm_observer_request_refresh(GuestObserver *observer, const char *native);
json_t *kvm_describe(const GuestSettings *settings, const char *native, GError **error);
char *kvm_get_definition(const GuestSettings *settings, const char *native, gboolean saved,
                         GError **error);
char *kvm_redact_definition(const char *definition);
json_t *kvm_preview_guest_deletion(const GuestSettings *settings, const char *native,
                                   const json_t *params, GError **error);
gboolean kvm_run_action(const GuestSettings *settings, const char *native, GuestAction action,
                        const json_t *params, const Job *job, json_t **result, GError **error);
gboolean kvm_recover_interrupted_action(const GuestSettings *settings, const char *native,
                                        GuestAction action, const json_t *note, const Job *job,
                                        char **outcome, GError **error);
gboolean kvm_create(const GuestSettings *settings, const char *native, GuestSpec *spec,
                    const Job *job, GError **error);
gboolean kvm_change_definition(const GuestSettings *settings, const char *native,
                               const GuestSpec *old, GuestSpec *spec, const Job *job,
                               GError **error);
json_t *kvm_tune(const GuestSettings *settings, const char *native, const json_t *given,
                 GError **error);
gboolean kvm_hotplug(const GuestSettings *settings, const char *native, const GuestSpec *old,
                     const GuestSpec *spec, const Job *job, GError **error);
GuestSpec *kvm_get_spec(const GuestSettings *settings, const char *native, gboolean saved,
                        GError **error);
char *kvm_definition_from_spec(const GuestSettings *settings, GuestSpec *spec, const Job *job,
                               GError **error);
gboolean kvm_list_volumes(const GuestSettings *settings, const char *native,
                          GuestVolumeFound found, gpointer user, GError **error);
gboolean kvm_clone(const GuestSettings *settings, const char *source, const char *snapshot,
                   const char *native, GuestSpec *spec, const Job *job, GError **error);
gboolean kvm_run_console_or_exec_stream(const GuestSettings *settings, const char *native,
                                        const GuestStreamRequest *request, int *exit_status,
                                        GError **error);
/* Runs request->command through the guest agent, for kvm_run_console_or_exec_stream(). */
gboolean kvm_exec_via_guest_agent(KvmDomain *domain, const GuestStreamRequest *request,
                                  int *exit_status, GError **error);
/* Runs one guest agent command, and steals its arguments. Returns its result. */
json_t *kvm_run_agent_command(KvmDomain *domain, const char *command, json_t *arguments,
                              GError **error);
/* Runs a program through the guest agent, and drops its output. Fails unless it exits with 0.
 */
gboolean kvm_exec_quietly(KvmDomain *domain, const char *const *command, int seconds,
                          GError **error);
gboolean kvm_ping_guest_agent(const GuestSettings *settings, const char *native,
                              gboolean *answers, GError **error);
gboolean kvm_probe_port(const GuestSettings *settings, const char *native,
                        const GuestPort *port, gboolean *is_open, GError **error);
gboolean kvm_read_network_disks(const GuestSettings *settings, const char *native,
                                GError **error);
json_t *kvm_guest_agent_call(const GuestSettings *settings, const char *native,
                             const char *command, const json_t *arguments, GError **error);
