#include "agent/cluster/join/certificates.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/corosync/files.h"
#include "backend/wire/params/cluster.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define TOOL       "corosync-qdevice-net-certutil"
#define DATABASE   COROSYNC_DIRECTORY "/qdevice/net/nssdb"
#define INPUT_FILE "qdevice.gantry-new" /* input file for the tool */
#define REQUEST    "qdevice-net-node.crq"
#define BUNDLE     "qdevice-net-node.p12"

enum { TOOL_TIMEOUT = 60 /* seconds: key generation may be slow */ };
enum { CERTIFICATE_MAX = 65536 /* maximum bytes of a base64 certificate, request or bundle */ };

static gboolean run_certutil(const char *option, const char *name, const char *value,
                             GError **error)
{
    const char *const argv[] = {TOOL, option, name, value, NULL};
    return program_run(argv, TOOL_TIMEOUT, NULL, error);
}

/* corosync-qdevice-net-certutil refuses to overwrite an earlier device's certificates. */
static gboolean remove_old_certificates(GError **error)
{
    g_autoptr(GPtrArray) names = directory_list(DATABASE, error);
    if (!names)
        return FALSE;

    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_build_filename(DATABASE, name, NULL);
        if (unlink(path) != 0 && errno != ENOENT)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "can't remove %s", path);
    }
    return TRUE;
}

/* Decodes base64 into INPUT_FILE and runs corosync's certutil on that file. */
static gboolean import_with_certutil(const char *option, const char *base64, GError **error)
{
    gsize size = 0;
    g_autofree guchar *data = g_base64_decode(base64, &size);
    g_auto(Descriptor) directory = corosync_directory_open(COROSYNC_DIRECTORY, error);
    if (directory < 0)
        return FALSE;

    gboolean ok = corosync_file_write(directory, INPUT_FILE, data, size, 0400, error) &&
                  run_certutil(option, "-c", COROSYNC_DIRECTORY "/" INPUT_FILE, error);

    (void)corosync_file_remove(directory, INPUT_FILE, NULL);
    explicit_bzero(data, size);
    return ok;
}

/* Returns {member: the tool's output file in base64}, and deletes the file. */
static json_t *consume_certutil_output(const char *name, const char *member, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *path = g_build_filename(DATABASE, name, NULL);
    g_autofree char *data = NULL;
    gsize size = 0;

    gboolean ok = g_file_get_contents(path, &data, &size, &failure);
    (void)unlink(path);
    if (!ok || size > CERTIFICATE_MAX / 2)
        return wire_fail_null(error, WIRE_ERROR_STORAGE, "cannot read %s from " TOOL ": %s",
                              path,
                              ok ? "the certificate file is too large" : failure->message);

    g_autofree char *base64 = g_base64_encode((const guchar *)data, size);
    return json_pack("{s:s}", member, base64);
}

gpointer cluster_certificates_create_request(gpointer job, GError **error)
{
    const CertificateJob order = certificate_job(job);
    const char *authority = cluster_device_prepare_params(order.params).authority;

    if (!remove_old_certificates(error))
        return NULL;
    if (!import_with_certutil("-i", authority, error))
        return NULL;
    if (!run_certutil("-r", "-n", order.cluster, error))
        return NULL;
    return consume_certutil_output(REQUEST, "request", error);
}

gpointer cluster_certificates_create_bundle(gpointer job, GError **error)
{
    const ClusterDeviceCertifyParams params =
        cluster_device_certify_params(certificate_job(job).params);
    if (!import_with_certutil("-M", params.certificate, error))
        return NULL;
    return consume_certutil_output(BUNDLE, "bundle", error);
}

gpointer cluster_certificates_install_bundle(gpointer job, GError **error)
{
    const ClusterDeviceAcceptParams params =
        cluster_device_accept_params(certificate_job(job).params);

    if (!remove_old_certificates(error))
        return NULL;
    if (!import_with_certutil("-i", params.authority, error))
        return NULL;
    if (!import_with_certutil("-m", params.bundle, error))
        return NULL;
    return json_object();
}
