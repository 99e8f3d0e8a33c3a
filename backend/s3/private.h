/* s3/private - declarations shared by the S3 client's source files. */
#pragma once

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/s3/client.h"
#include "backend/wire/message.h"

#include <curl/curl.h>

#define S3_NOTE_HEADER "x-amz-meta-gantry"
#define S3_LOCK_HEADER "x-amz-object-lock-retain-until-date"

struct S3Client {
    char *url;
    char *origin, *host; /* https://HOST:PORT, and HOST:PORT */
    char *bucket;
    char *prefix; /* empty, or ends with a slash */
    char *access_key, *secret, *region;
    char *fingerprint, *proxy; /* may be NULL */
    guint timeout;
    gint lacks_versions; /* atomic: the server cannot list versions */
    GMutex mutex;        /* protects the fields below */
    GSList *idle;        /* of CURL, each with its connection; the last used is first */
    char *pin;           /* the public key of the certificate that has the fingerprint */
};

/* The outcome of one attempt at a request. */
typedef enum { S3_DONE, S3_RETRY, S3_FAILED } S3Outcome;

/* ---- client.c ---- */

/* Sets the options that every transfer has. The context must outlive the transfer. */
void s3_set_connection_options(const S3Context *context, CURL *curl);

/* ---- certificate.c ---- */

/* Makes the transfer accept only the certificate with the client's fingerprint, if any. */
S3Outcome s3_pin_certificate(const S3Context *context, CURL *curl, GError **error);
/* Sets the error for a certificate that curl has rejected for that reason. */
void s3_explain_certificate(const S3Context *context, const char *reason, GError **error);

/* ---- failure.c ---- */

/* region: the bucket's, if the reply's headers name it. */
S3Outcome s3_explain_refusal(const S3Client *client, const S3Request *request,
                             const S3Reply *reply, const char *region, GError **error);
S3Outcome s3_explain_transfer(const S3Context *context, CURLcode code, GError **error);

/* ---- sign.c ---- */

/* Returns the signed headers (curl_slist_free_all), and sets *url (g_free). */
struct curl_slist *s3_sign_request(const S3Client *client, const S3Request *request,
                                   char **url);

/* ---- xml.c ---- */

/* Returns a new object with the text of each child of the root element. Children that have
 * children are objects in the array "entries", with their element's name in "element". Returns
 * NULL if the body is not XML. */
json_t *s3_xml_parse(GBytes *body);
/* Convert ISO 8601. NULL or invalid text parses as 0. */
gint64 s3_time_parse(const char *text);
char *s3_time_format(gint64 time);
