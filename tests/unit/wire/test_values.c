/* The readers of parameter values. tests/e2e/guests/test_guest_values.py has the ways in. */
#include "backend/wire/message.h"
#include "backend/wire/values/json_text.h"
#include "backend/wire/values/size_text.h"
#include "backend/wire/values/ssh_key.h"
#include "backend/wire/values/user_data.h"

#include <string.h>

#define DATA "AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
#define KEY  "ssh-ed25519 " DATA

/* Only a size that may be small can do without a declared unit. */
static void test_sizes_declare_units(void)
{
    for (const WireMethod *method = wire_method_get_all(); method->name; method++) {
        for (const WireParameter *row = method->parameters; row && row->name; row++) {
            const gboolean is_small = row->min > 0 && row->min < 1 << 20;
            if (row->type == WIRE_TYPE_BYTES && !is_small && !size_text_get_bare_unit(row))
                g_test_fail_printf("%s of %s needs a .syntax", row->name, method->name);
        }
    }
}

static void test_implausible_sizes(void)
{
    static const struct {
        const char *method, *name, *text;
        gboolean warns;
    } rows[] = {
        {"pool.add", "max_memory", "16384", TRUE},
        {"pool.add", "max_memory", "2097152", TRUE},
        {"pool.add", "max_memory", "16", FALSE},
        {"pool.add", "max_memory", "0", FALSE},
        {"pool.add", "max_memory", "16T", FALSE},
        {"pool.add", "max_memory", "17592186044416", FALSE},
        {"guest.create", "memory", "16", TRUE},
        {"guest.create", "memory", "16384", FALSE},
        {"pool.add", "max_disk", "20480", TRUE},
        {"guest.create", "disk", "500", FALSE},
        {"guest.create", "cores", "2", FALSE},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const WireParameter *row =
            wire_parameter_find(wire_method_find(rows[i].method), rows[i].name);
        g_autofree char *warning = size_text_explain_implausible(row, rows[i].text);
        g_assert_cmpint(warning != NULL, ==, rows[i].warns);
    }
}

static void test_durations(void)
{
    static const struct {
        const char *method, *name, *text;
        gint64 number; /* -1: refused */
    } rows[] = {
        {"guest.shutdown", "timeout", "5m", 300},
        {"guest.shutdown", "timeout", "1h30m", 5400},
        {"guest.shutdown", "timeout", "1.5 min", 90},
        {"guest.shutdown", "timeout", "500ms", -1},
        {"guest.shutdown", "timeout", "1m30", -1},
        {"guest.shutdown", "timeout", "5 months", -1},
        {"guest.shutdown", "timeout", "999999999w", -1},
        {"ha.freeze", "minutes", "2h", 120},
        {"ha.freeze", "minutes", "90s", -1},
        {"guest.create", "cores", "2h", -1},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const WireParameter *row =
            wire_parameter_find(wire_method_find(rows[i].method), rows[i].name);
        g_autoptr(json_t) value = wire_parameter_from_text(row, rows[i].text, NULL);
        g_assert_cmpint(value ? json_integer_value(value) : -1, ==, rows[i].number);
    }
}

static void test_truncated_keys(void)
{
    for (size_t length = 0; length <= strlen(KEY); length++) {
        g_autofree char *part = g_strndup(KEY, length);
        g_assert_cmpint(ssh_key_check(part, NULL), ==, length == strlen(KEY));
    }
}

static void test_keys_on_one_line(void)
{
    static const struct {
        const char *text;
        guint count;
        gboolean valid;
    } rows[] = {
        {KEY " a@b " KEY " my key " KEY, 1, FALSE},
        {" ssh-ed25519 \t " DATA "  Doe, John", 1, TRUE},
        {"command=\"echo \\\" " KEY " " KEY "\",no-pty " KEY, 1, TRUE},
        {KEY " # was " KEY, 1, TRUE},
        {KEY " a@b" KEY, 1, FALSE},
        {KEY " a@b restrict " KEY, 1, FALSE},
        {KEY " a@b from=\"192.0.2.1\" " KEY, 1, FALSE},
        {"my key: " KEY, 1, FALSE},
        {"ssh-rsa " DATA, 1, FALSE},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_auto(GStrv) keys = ssh_keys_split(rows[i].text);
        g_assert_cmpuint(g_strv_length(keys), ==, rows[i].count);
        for (char **key = keys; *key; key++)
            g_assert_cmpint(ssh_key_check(*key, NULL), ==, rows[i].valid);
    }
}

/* place: how the message begins, or NULL if there must be no error. */
static void assert_error_at(const GError *error, const char *place)
{
    g_autofree char *found =
        error ? g_strndup(error->message, strcspn(error->message, ",")) : NULL;
    g_assert_cmpstr(found, ==, place);
}

static void test_user_data(void)
{
    static const char *const rows[][2] = {
        {"#cloud-config\n", NULL},
        {"#cloud-config\r\n---\r\na: &x [1]\r\nb: *x\r\nc: !!binary aGk=\r\n", NULL},
        {"#cloud-config-archive\n- content: a\n", NULL},
        {"## template: jinja\n#cloud-config\n{% if a %}\n", NULL},
        {"#!/bin/sh\n\techo: [\n", NULL},
        {"Content-Type: multipart/mixed;\n\tboundary=a\n", NULL},
        {"#cloud-config\na:\n\t- b\n", "line 3"},
        {"#cloud-config\nhostname=a\n", "line 2"},
        {"#cloud-config\na: *none\n", "line 2"},
        {"#cloud-config\na: 1\n---\nb: 2\n", "line 3"},
        {"#cloud-config\na: 1\nb: \033\n", "line 3"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(GError) error = NULL;
        g_assert_true(user_data_check_format(rows[i][0], NULL));
        (void)user_data_check_yaml(rows[i][0], &error);
        assert_error_at(error, rows[i][1]);
    }
}

static void test_json(void)
{
    static const char *const rows[][2] = {
        {"\ufeff{\r\n}\r\n", NULL},
        {"{\n\"a\": 1,\n}", "line 3"},
        {"{\n// a\n}", "line 2"},
        {"{\"a\": 1,\n\"a\": 2}", "line 2"},
        {"", "line 1"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(GError) error = NULL;
        json_decref(json_text_parse_object(rows[i][0], 0, &error));
        assert_error_at(error, rows[i][1]);
    }
}

static void test_url_secrets(void)
{
    /* NULL: unchanged. */
    static const char *const rows[][2] = {
        {"get HTTP://u:p@h/a failed", "get HTTP://" WIRE_REDACTED "@h/a failed"},
        {"https://u:p/a#s?s@w@h/a", "https://" WIRE_REDACTED "@h/a"},
        {"ftp://u:1234@h/a", "ftp://" WIRE_REDACTED "@h/a"},
        {"https://u:p@h/a?user=a@b&sig=1", "https://" WIRE_REDACTED "@h/a?" WIRE_REDACTED},
        {"https://h/a?sig=1", "https://h/a?" WIRE_REDACTED},
        {"https://h:8443/a@b", NULL},
        {"https://[::1]/a@b", NULL},
        {"ssh://root@h:22", NULL},
        {"docker://alpine:edge@sha256:00", NULL},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autofree char *once = wire_text_hide_url_secrets(rows[i][0]);
        g_autofree char *twice = wire_text_hide_url_secrets(once);
        g_assert_cmpstr(once, ==, rows[i][1] ? rows[i][1] : rows[i][0]);
        g_assert_cmpstr(twice, ==, once);
    }
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/values/sizes-declare-units", test_sizes_declare_units);
    g_test_add_func("/values/implausible-sizes", test_implausible_sizes);
    g_test_add_func("/values/durations", test_durations);
    g_test_add_func("/values/truncated-keys", test_truncated_keys);
    g_test_add_func("/values/keys-on-one-line", test_keys_on_one_line);
    g_test_add_func("/values/user-data", test_user_data);
    g_test_add_func("/values/json", test_json);
    g_test_add_func("/values/url-secrets", test_url_secrets);
    return g_test_run();
}
