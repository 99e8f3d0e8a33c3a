/* What a new machine needs: the code of an invitation and its channel, the keyboard's layout,
 * and the judgement that a network works. */
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/net/files.h"
#include "backend/net/known_good.h"
#include "backend/node/keyboard.h"
#include "backend/peer/invitation.h"
#include "backend/wire/message.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define CODE  "7K3MA-Q0WZD-HX91B-4RTNV"
#define OTHER "7K3MA-Q0WZD-HX91B-4RTNW"

enum { PATIENCE = 240 /* s */, DAY = 86400, NOW = 1800000000 };

static void assert_refused(const GError *error, WireErrorCode code, const char *words)
{
    g_assert_error(error, WIRE_ERROR, (int)code);
    if (words && !strstr(error->message, words))
        g_error("no '%s' in: %s", words, error->message);
}

/* ---- the code ---- */

static void test_typed(void)
{
    static const char *const same[] = {CODE, "7k3maq0wzdhx91b4rtnv",
                                       " 7K3MA QOWZD\tHX9IB 4RTNU\n",
                                       "7k3ma\u2013qowzd\u00a0hx9lb--4rt nv"};
    static const char *const wrong[][2] = {{"", "this has 0"},
                                           {"7K3MA-Q0WZD-HX91B-4RTN", "this has 19"},
                                           {CODE "7", "this has 21"},
                                           {"7K3MA_Q0WZD-HX91B-4RTNV", "number 6"},
                                           {"7K3M\u00c4-Q0WZD-HX91B-4RTNV", "number 5"},
                                           {"\xff" CODE, "number 1"}};
    InvitationCode code;

    for (size_t i = 0; i < G_N_ELEMENTS(same); i++) {
        g_assert_true(invitation_code_parse(same[i], &code, NULL));
        g_autofree char *text = invitation_code_text(&code);
        g_assert_cmpstr(text, ==, CODE);
    }

    for (size_t i = 0; i < G_N_ELEMENTS(wrong); i++) {
        g_autoptr(GError) error = NULL;
        g_assert_false(invitation_code_parse(wrong[i][0], &code, &error));
        assert_refused(error, WIRE_ERROR_PARAMS, wrong[i][1]);
        g_assert_cmpstr(wire_error_get_field_name(error), ==, "code");
        g_assert_null(strstr(error->message, "Q0WZD"));
    }
}

/* 32 symbols at each of 20 places are 100 bits. */
static void test_drawn(void)
{
    g_autoptr(GHashTable) seen = g_hash_table_new(NULL, NULL);
    for (guint round = 0; round < 2000; round++) {
        InvitationCode code, read;
        g_assert_true(invitation_code_new(&code, NULL));
        g_autofree char *text = invitation_code_text(&code);

        g_assert_true(invitation_code_parse(text, &read, NULL));
        g_assert_cmpmem(&code, sizeof code, &read, sizeof read);

        for (int i = 0; i < INVITATION_SYMBOLS; i++)
            g_hash_table_add(seen, GINT_TO_POINTER(i * 256 + code.symbols[i]));
    }

    g_assert_cmpuint(g_hash_table_size(seen), ==, (gsize)32 * 20);
}

/* ---- the channel ---- */

static InvitationChannel *open_side(int socket, InvitationSide side, const char *text,
                                    GError **error)
{
    InvitationCode code;
    g_assert_true(invitation_code_parse(text, &code, NULL));
    return invitation_channel_new(socket, side, &code, PATIENCE, error);
}

static gpointer open_member(gpointer socket)
{
    return open_side(GPOINTER_TO_INT(socket), INVITATION_MEMBER, CODE, NULL);
}

/* The sockets are borrowed from the channels, for a test to read or write beside them. */
typedef struct {
    InvitationChannel *joiner, *member;
    int sockets[2];
} Pair;

static void pair_clear(Pair *pair)
{
    invitation_channel_free(pair->joiner);
    invitation_channel_free(pair->member);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Pair, pair_clear)

static Pair pair_new(const char *joiners_code)
{
    Pair pair = {0};
    g_assert_no_errno(socketpair(AF_UNIX, SOCK_STREAM, 0, pair.sockets));

    GThread *thread =
        g_thread_new("member", open_member, GINT_TO_POINTER(pair.sockets[INVITATION_MEMBER]));
    pair.joiner =
        open_side(pair.sockets[INVITATION_JOINER], INVITATION_JOINER, joiners_code, NULL);
    pair.member = g_thread_join(thread);
    g_assert_true(pair.joiner && pair.member);
    return pair;
}

static void assert_receive_fails(InvitationChannel *channel, WireErrorCode code,
                                 const char *words)
{
    g_autoptr(GError) error = NULL;
    g_assert_null(invitation_receive(channel, PATIENCE, NULL, &error));
    assert_refused(error, code, words);
}

static void test_exchange(void)
{
    g_auto(Pair) pair = pair_new(CODE);

    for (int i = 0; i < 3; i++) {
        g_assert_false(invitation_socket_is_readable(pair.member));
        g_assert_true(invitation_send(pair.joiner, json_pack("{s:i}", "asked", i), NULL));
        g_assert_true(invitation_socket_is_readable(pair.member));
        g_autoptr(json_t) asked = invitation_receive(pair.member, PATIENCE, NULL, NULL);

        g_assert_true(invitation_send(pair.member, json_incref(asked), NULL));
        g_autoptr(json_t) answer = invitation_receive(pair.joiner, PATIENCE, NULL, NULL);
        g_assert_cmpint(wire_get_integer(answer, "asked", -1), ==, i);
    }

    g_autoptr(GError) sent = NULL, got = NULL;
    gboolean told = FALSE;
    wire_error_set_field(&sent, WIRE_ERROR_STATE, "node", "that name is taken");
    invitation_send_failure(pair.member, sent);
    g_assert_null(invitation_receive(pair.joiner, PATIENCE, &told, &got));
    assert_refused(got, WIRE_ERROR_STATE, "that name is taken");
    g_assert_true(told);
    g_assert_cmpstr(wire_error_get_field_name(got), ==, "node");
}

static void test_wrong_code(void)
{
    g_auto(Pair) pair = pair_new(OTHER), impostor = pair_new(OTHER);
    g_assert_true(invitation_send(pair.joiner, json_object(), NULL));
    assert_receive_fails(pair.member, WIRE_ERROR_AUTH, "code");
    assert_receive_fails(pair.joiner, WIRE_ERROR_AUTH, "code");
    /* Nor is a member believed that has another code. */
    g_assert_true(invitation_send(impostor.member, json_object(), NULL));
    assert_receive_fails(impostor.joiner, WIRE_ERROR_AUTH, "code");
}

/* A message opens once, in its direction, and in its own exchange. */
static void test_repeated(void)
{
    char frame[256];
    g_auto(Pair) pair = pair_new(CODE), later = pair_new(CODE);

    g_assert_true(invitation_send(pair.joiner, json_pack("{s:s}", "node", "readable"), NULL));
    ssize_t size = recv(pair.sockets[INVITATION_MEMBER], frame, sizeof frame, MSG_PEEK);
    g_assert_cmpint(size, >, 0);
    g_assert_null(memmem(frame, (size_t)size, "readable", strlen("readable")));

    g_autoptr(json_t) first = invitation_receive(pair.member, PATIENCE, NULL, NULL);
    g_assert_nonnull(first);

    g_assert_true(io_send_all(pair.sockets[INVITATION_MEMBER], frame, (size_t)size));
    assert_receive_fails(pair.joiner, WIRE_ERROR_AUTH, "code");

    g_assert_true(io_send_all(pair.sockets[INVITATION_JOINER], frame, (size_t)size));
    assert_receive_fails(pair.member, WIRE_ERROR_AUTH, "code");

    g_assert_true(io_send_all(later.sockets[INVITATION_JOINER], frame, (size_t)size));
    assert_receive_fails(later.member, WIRE_ERROR_AUTH, "code");
}

static void test_limits(void)
{
    g_auto(Pair) large = pair_new(CODE), silent = pair_new(CODE);
    g_autoptr(GError) late = NULL, foreign = NULL;

    const guint32 size = GUINT32_TO_BE(INVITATION_REQUEST_MAX + 1);
    g_assert_true(io_send_all(large.sockets[INVITATION_JOINER], &size, sizeof size));
    assert_receive_fails(large.member, WIRE_ERROR_LIMIT, "4097 bytes");

    g_assert_null(invitation_receive(silent.member, 0, NULL, &late));
    assert_refused(late, WIRE_ERROR_TIMEOUT, "does not answer");

    int sockets[2];
    g_assert_no_errno(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets));
    g_assert_true(
        io_write_text(sockets[1], "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"));
    g_assert_null(open_side(sockets[0], INVITATION_JOINER, CODE, &foreign));
    assert_refused(foreign, WIRE_ERROR_PARSE, "not a Gantry agent");
    close(sockets[1]);
}

static void test_request(void)
{
    static const struct {
        const char *node;
        gint64 time;
        const char *refusal;
    } cases[] = {{"new", NOW + INVITATION_CLOCK_SKEW_MAX, NULL},
                 {"new", NOW - 365 * DAY, "the clock of new is 365 days behind that of old"},
                 {"new", NOW + 365 * DAY - 2, "365 days ahead of"},
                 {"new", NOW + 7200, "2 hours ahead of"},
                 {"new", NOW - 600, "10 minutes behind"},
                 {"new", G_MAXINT64, "days ahead of"},
                 {"new", G_MININT64, "its name and its time"},
                 {"a\nb", NOW, "its name"},
                 {NULL, NOW, "its name"}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        const InvitationRequest request = {cases[i].node, cases[i].time, .given.time = true};
        g_assert_true(invitation_check_request(&request, "old", NOW, &error) ==
                      !cases[i].refusal);
        if (error)
            assert_refused(error, wire_error_code(error), cases[i].refusal);
    }
}

/* ---- the keyboard ---- */

static void test_layouts(void)
{
    static const char list[] =
        "! model\n  pc105  Generic\n\n! layout\n  us  English (US)\n"
        "  de              German\n  custom  A user-defined one\n\n"
        "! variant\n  intl  us: English (US, intl.)\n"
        "  nodeadkeys  de: German (no dead keys)\n! option\n  grp  Switch\n";
    static const char *const cases[][3] = {{NULL, " DE ", "de"},
                                           {NULL, "german", "de"},
                                           {NULL, "us English (US)", "us"},
                                           {NULL, "pc105", NULL},
                                           {NULL, "custom", NULL},
                                           {NULL, "de\"; reboot", NULL},
                                           {NULL, "", NULL},
                                           {"de", "German (no dead keys)", "nodeadkeys"},
                                           {"de", "intl", NULL}};

    g_auto(GStrv) layouts = keyboard_list_choices(list, NULL);
    g_assert_cmpstrv(layouts, ((const char *[]){"us English (US)", "de German", NULL}));

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *code = keyboard_find_layout_or_variant(list, cases[i][0], cases[i][1]);
        g_assert_cmpstr(code, ==, cases[i][2]);
    }
}

static void test_keyboard_file(void)
{
    static const char text[] =
        "# XKBLAYOUT=fr\n\nXKBMODEL=pc104\nXKBLAYOUT=gb\n XKBLAYOUT='us' # now\n"
        "XKBOPTIONS=\"ctrl:nocaps\"";

    g_autofree char *layout = keyboard_config_get(text, "XKBLAYOUT");
    g_autofree char *edited = keyboard_config_set_layout(text, "de", "neo"),
                    *made = keyboard_config_set_layout("", "de", "");
    g_assert_cmpstr(layout, ==, "us");
    g_assert_cmpstr(edited, ==,
                    "# XKBLAYOUT=fr\n\nXKBMODEL=pc104\nXKBLAYOUT=\"de\"\n"
                    "XKBOPTIONS=\"ctrl:nocaps\"\nXKBVARIANT=\"neo\"\n");
    g_assert_cmpstr(made, ==, "XKBMODEL=\"pc105\"\nXKBLAYOUT=\"de\"\nXKBVARIANT=\"\"\n");
    g_assert_null(keyboard_config_get(made, "XKBVARIANT"));
}

static void test_not_latin(void)
{
    g_autoptr(GString) keymap = g_string_new(NULL);
    for (guint letter = 'a'; letter <= 'z'; letter++)
        g_string_append_printf(keymap, "keycode %u = +U+04%02x +U+00%02x \n", letter, letter,
                               letter);
    g_assert_false(keyboard_is_latin(keymap->str));

    (void)g_string_replace(keymap, "U+04", "U+00", 23);
    g_assert_true(keyboard_is_latin(keymap->str));

    static const char *const options[][2] = {
        {"", "grp:alt_shift_toggle"},
        {"XKBOPTIONS=ctrl:nocaps", "grp:alt_shift_toggle,ctrl:nocaps"},
        {"XKBOPTIONS=grp:caps_toggle", "grp:caps_toggle"}};
    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        g_autofree char *edited =
            keyboard_config_set_non_latin_layout(options[i][0], "ru", "phonetic");
        g_autofree char *now = keyboard_config_get(edited, "XKBOPTIONS");
        g_assert_nonnull(strstr(edited, "XKBLAYOUT=\"us,ru\"\nXKBVARIANT=\",phonetic\"\n"));
        g_assert_cmpstr(now, ==, options[i][1]);
    }
}

/* ---- a network that works ---- */

static void test_works(void)
{
    static const char interfaces[] =
        "auto lo vmbr0\niface lo inet loopback\niface eno2 inet dhcp\n"
        "iface vmbr0 inet static\n address 192.0.2.10/24\n"
        " gateway 192.0.2.1\n bridge-ports eno1\n";
    static const char state[] =
        "{'links':{'eno1':{'ifname':'eno1','flags':['UP'],'master':'vmbr0'},"
        "'vmbr0':{'ifname':'vmbr0','flags':['UP','LOWER_UP'],'addr_info':[{'family':'inet',"
        "'local':'192.0.2.10','prefixlen':24,'scope':'global'}]}},"
        "'routes':[{'dst':'default','gateway':'192.0.2.1','dev':'vmbr0'}],"
        "'neighbours':[{'dst':'192.0.2.1','lladdr':'02:00:00:00:00:01'}]}";
    static const struct {
        const char *old, *new;
        gboolean works, missing;
    } cases[] = {
        {"eno1", "eno1", TRUE, FALSE},        {"lladdr", "failed", FALSE, FALSE},
        {",'LOWER_UP'", "", FALSE, FALSE},    {"192.0.2.10", "192.0.2.11", FALSE, TRUE},
        {"'master'", "'other'", FALSE, TRUE}, {"'default'", "'10.0.0.0/8'", FALSE, TRUE}};

    g_autoptr(NetConfig) config = net_config_from_text(interfaces);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GString) text = g_string_new(state);
        g_assert_cmpuint(g_string_replace(text, cases[i].old, cases[i].new, 0), >, 0);
        g_autoptr(json_t) kernel = json_loads(g_strdelimit(text->str, "'", '"'), 0, NULL);

        g_auto(GStrv) missing = net_config_list_unapplied_links(config, kernel);
        g_assert_cmpstr(missing[0], ==, cases[i].missing ? "vmbr0" : NULL);
        g_assert_cmpint(
            net_config_has_connectivity(config, kernel, json_object_get(kernel, "neighbours")),
            ==, cases[i].works);
    }
}

static void assert_file(const char *path, const char *bytes, gsize size, mode_t mode)
{
    g_autofree char *found = NULL;
    gsize length = 0;
    g_assert_true(g_file_get_contents(path, &found, &length, NULL));
    g_assert_cmpmem(found, length, bytes, size);
    g_assert_cmpuint(net_file_get_permissions(path, 0), ==, mode);
}

/* What the way back meets, and its undoing: a link and a private file that go, a file that a
 * crash has filled with zeros, and a private file whose directory is gone. */
static void test_files(void)
{
    g_autofree char *place = g_dir_make_tmp("network-XXXXXX", NULL);
    g_autofree char *target = g_build_filename(place, "target", NULL);
    g_autoptr(GPtrArray) files = g_ptr_array_new_with_free_func(net_file_free);
    static const char *const changes[][2] = {
        {"link", NULL}, {"private", NULL}, {"zeros", "new"}, {"gone/file", "new"}};
    for (size_t i = 0; i < G_N_ELEMENTS(changes); i++) {
        g_autofree char *path = g_build_filename(place, changes[i][0], NULL);
        g_ptr_array_add(files, net_file_new(path, changes[i][1]));
    }
    NetFile *link = files->pdata[0], *private = files->pdata[1], *zeros = files->pdata[2],
            *gone = files->pdata[3];
    gone->mode = 0600;
    g_assert_true(net_file_write(target, "old", NULL));
    g_assert_no_errno(symlink("target", link->path));
    g_assert_true(net_file_write(private->path, "old", NULL));
    g_assert_no_errno(chmod(private->path, 0600));
    g_assert_true(g_file_set_contents(zeros->path, "\0\0", 2, NULL));
    g_assert_no_errno(chmod(zeros->path, 0640));

    g_assert_true(net_trial_begin(place, "task", files, NULL));
    for (guint i = 0; i < files->len; i++)
        g_assert_true(net_file_install(files->pdata[i], NULL));
    g_assert_false(g_file_test(link->path, G_FILE_TEST_IS_SYMLINK));
    assert_file(target, "old", 3, 0644);
    assert_file(zeros->path, "new", 3, 0640);
    assert_file(gone->path, "new", 3, 0600);

    g_assert_true(net_trial_undo(place, NULL, NULL));
    g_autofree char *leads = g_file_read_link(link->path, NULL);
    g_assert_cmpstr(leads, ==, "target");
    assert_file(private->path, "old", 3, 0600);
    assert_file(zeros->path, "\0\0", 2, 0640);
    g_assert_false(g_file_test(gone->path, G_FILE_TEST_EXISTS));
    const char *const clean[] = {"rm", "-r", place, NULL};
    g_assert_true(program_run(clean, 600, NULL, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/invitation/typed", test_typed);
    g_test_add_func("/invitation/drawn", test_drawn);
    g_test_add_func("/invitation/exchange", test_exchange);
    g_test_add_func("/invitation/wrong-code", test_wrong_code);
    g_test_add_func("/invitation/repeated", test_repeated);
    g_test_add_func("/invitation/limits", test_limits);
    g_test_add_func("/invitation/request", test_request);
    g_test_add_func("/keyboard/layouts", test_layouts);
    g_test_add_func("/keyboard/file", test_keyboard_file);
    g_test_add_func("/keyboard/not-latin", test_not_latin);
    g_test_add_func("/network/works", test_works);
    g_test_add_func("/network/files", test_files);
    return g_test_run();
}
