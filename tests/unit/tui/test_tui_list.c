/* Every list page against the tables of methods and actions; and every method against the
 * console: what people can call, they can call there. */
#include "tui/app/action/search.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/sections.h"
#include "tui/app/topics.h"
#include "tui/model/parameter.h"
#include "tui/view/views.h"

#include <string.h>

/* ListSetup each: the sections' tabs, and those of a guest or a node that have their own. */
static GPtrArray *all_pages(void)
{
    static const ViewClass *const tabs[] = {
        &view_guest_hardware, &view_guest_snapshots, &view_guest_backups,
        &view_node_devices,   &view_node_disks,      &view_node_updates,
        &view_backup_files,   &view_guest_history,   &view_site};

    GPtrArray *pages = g_ptr_array_new();
    for (const SectionRow *row = section_list_all_ui_views(); row->view; row++)
        if (row->view->list)
            g_ptr_array_add(pages, (gpointer)(gintptr)row->view->list);
    for (size_t i = 0; i < G_N_ELEMENTS(tabs); i++)
        g_ptr_array_add(pages, (gpointer)(gintptr)tabs[i]->list);
    return pages;
}

static void check_given(const ListAction *entry, const Action *action)
{
    const WireMethod *method = wire_method_find(action->method);
    g_auto(GStrv) pairs = g_strsplit(entry->given, " ", -1);
    for (char **pair = pairs; *pair; pair++) {
        (*pair)[strcspn(*pair, "=")] = '\0';
        if (!g_str_equal(*pair, "method") && !g_str_equal(*pair, "guest")) /* for the message */
            g_assert_nonnull(wire_parameter_find(method, *pair));
    }

    /* Without a form, nobody else could give them. */
    for (const WireParameter *one = method->parameters; one && one->name; one++)
        if (action->command == DO_NONE && one->required && !g_str_equal(one->name, "confirm") &&
            !g_str_equal(one->name, "guest"))
            g_assert_true(g_strv_contains((const char *const *)pairs, one->name));
}

static void check_page(const ListSetup *setup)
{
    for (const ListSource *source = setup->sources; source && (source->method || source->shape);
         source++)
        if (source->method)
            g_assert_false(wire_method_find(source->method)->audited);

    for (const ListAction *entry = setup->actions;
         entry && (entry->action || entry->run || entry->opens); entry++) {
        const Action *action = entry->action ? action_find(entry->action) : NULL;
        g_auto(GStrv) keys = g_strsplit(entry->keys ? entry->keys : "", " ", -1);
        Key key;
        g_test_message("%s", entry->action ? entry->action : entry->label);
        g_assert_true(action || !entry->action);
        for (char **name = keys; *name; name++)
            g_assert_true(key_parse_keystroke_name(*name, &key));

        if (action && entry->given && !entry->run && !entry->begin)
            check_given(entry, action);
        if (entry->now_method)
            g_assert_nonnull(wire_method_find(entry->now_method));
    }
}

static void test_pages(void)
{
    g_autoptr(GPtrArray) pages = all_pages();
    g_assert_cmpuint(pages->len, >=, 20);
    for (guint i = 0; i < pages->len; i++)
        check_page(pages->pdata[i]);
}

/* Methods that no action or list names, and why that is right. */
static const struct {
    const char *methods, *why;
} unnamed[] = {
    {"hello session.ping session.methods watch.open watch.close stream.resize stream.wait "
     "task.wait",
     "the connection itself"},
    {"node.list guest.list storage.list link.list task.list event.list alarm.list "
     "cluster.guests cluster.nodes cluster.console",
     "the watch brings the same"},
    {"node.show node.history node.syslog node.journal guest.show guest.definition "
     "guest.snapshots "
     "guest.disks guest.unused guest.spec guest.agent_info doctor.guest task.log guest.logs "
     "guest.journal guest.processes guest.why",
     "the page of a node, a guest or a task shows it"},
    {"guest.files guest.read backup.read backup.restore_file", "the tab Files calls it"},
    {"storage.show task.show disk.show", "a list has the same: Volumes, Tasks, Disks"},
    {"network.setup_plan network.test", "the management network's page calls it"},
    {"problem.list task.dismiss task.seen", "Home's list of problems calls it"},
    {"guest.console guest.shell", "c and S open a pane"},
    {"guest.media guest.fields network.list node.keys node.zones storage.scan guest.place "
     "guest.place_new guest.devices guest.pending disk.scan node.keyboards guest.image_volumes "
     "storage.defaults",
     "a form or a plan asks it what there is to choose from"},
    {"guest.clone_plan backup.restore_plan firewall.prepare firewall.trace guest.plan "
     "network.plan guest.set_plan guest.removal guest.rollback_plan change.effects "
     "network.confirm cluster.device_prepare "
     "cluster.device_certify "
     "cluster.device_accept cluster.key_accept cluster.needs guest.clone_to storage.lock "
     "storage.unlock volume.assign pool.claim stream.relay network.restore_plan "
     "cluster.invitation storage.rescan",
     "a step of another action"},
    {"node.boot node.return node.upgrade_turn node.upgrade_record",
     "the steps of a reboot or a rolling upgrade"},
    {"undo.guest undo.run undo.job undo.file", "the steps of an undo"},
    {"snapshot.all snapshot.rotate", "the steps of a snapshot job"},
    {"guest.update_all", "a schedule calls it; the list updates the marked guests"},
    {"site.state site.exchange site.change site.backups site.fit site.receive",
     "the steps of a second site's checks, drills, recoveries and handovers"},
    {"import.list import.plan import.taken", "the steps of an import"},
    {"backup.audited backup.settings ha.may_change ha.start ha.store notify.ping vnet.assign "
     "vnet.sync guest.may_run",
     "the agent calls it"},
    {"action.run "
     "guest.change guest.agent task.sequence guest.sizes storage.kinds "
     "firewall.macros disk.init_gpt backup.config guest.attach api.stated api.state "
     "guest.unschedule task.label node.system node.buses ceph.report api.certificate",
     "for scripts and Proxmox VE's API; people have forms, a shell and the manual"},
    {NULL, NULL},
};

static bool is_in_page(const ListSetup *setup, const char *method, const char *action)
{
    for (const ListSource *source = setup->sources; source && (source->method || source->shape);
         source++)
        if (method && g_strcmp0(source->method, method) == 0)
            return true;

    for (const ListAction *entry = setup->actions;
         entry && (entry->action || entry->run || entry->opens); entry++)
        if (g_strcmp0(method ? entry->now_method : entry->action, method ? method : action) ==
            0)
            return true;
    return false;
}

/* One of method and action is NULL. */
static bool is_in_any_page(const char *method, const char *action)
{
    g_autoptr(GPtrArray) pages = all_pages();
    for (guint i = 0; i < pages->len; i++)
        if (is_in_page(pages->pdata[i], method, action))
            return true;
    return false;
}

static bool has_way(const char *method)
{
    for (const Action *action = actions(); action->name; action++)
        if (g_strcmp0(action->method, method) == 0 &&
            (action->where || is_in_any_page(NULL, action->name)))
            return true;
    return is_in_any_page(method, NULL);
}

static bool is_excused(const char *method)
{
    for (size_t i = 0; unnamed[i].methods; i++) {
        g_auto(GStrv) names = g_strsplit(unnamed[i].methods, " ", -1);
        if (g_strv_contains((const char *const *)names, method))
            return true;
    }
    return false;
}

static void test_every_method(void)
{
    g_autoptr(GString) lacking = g_string_new(NULL);
    for (const WireMethod *method = wire_method_get_all(); method->name; method++)
        if (method->role != WIRE_ROLE_PEER && !has_way(method->name) &&
            !is_excused(method->name))
            g_string_append_printf(lacking, " %s", method->name);
    if (lacking->len)
        g_test_fail_printf("the console has no action or list for:%s", lacking->str);

    for (size_t i = 0; unnamed[i].methods; i++) {
        g_auto(GStrv) names = g_strsplit(unnamed[i].methods, " ", -1);
        for (char **name = names; *name; name++)
            if (!wire_method_find(*name))
                g_test_fail_printf("%s is excused, but is no method", *name);
    }
}

/* ---- the search ---- */

static int score_of(const Action *action, const char *typed)
{
    g_auto(GStrv) words = g_strsplit(typed, " ", -1);
    return search_score_action(action, words);
}

static void test_commands_are_found(void)
{
    for (const Action *action = actions(); action->name; action++) {
        const WireMethod *method = action->method ? wire_method_find(action->method) : NULL;
        g_autofree char *words = method ? action_command_name(action) : NULL;
        if (words && !score_of(action, words))
            g_test_fail_printf("'%s' does not find %s", words, action->name);

        for (const WireParameter *row = method && action->command == DO_FORM && !action->form
                                            ? method->parameters
                                            : NULL;
             row && row->name; row++)
            if (!score_of(action, row->name) &&
                !parameter_name_in_list(row->name, SEARCH_FILLERS))
                g_test_fail_printf("its option %s does not find %s", row->name, action->name);
    }
}

/* Proxmox VE's panels and buttons, and the action or topic that each must find. */
static void test_proxmox_words(void)
{
    static const char *const cases[][2] = {
        {"datacenter notes", "cluster.settings"},
        {"migration network", "cluster.settings"},
        {"join information", "cluster.invite"},
        {"backup retention", "backup.job.set"},
        {"disable backup job", "backup.job.set"},
        {"storage retention", "a storage's backup retention"},
        {"disable storage", "disable a storage"},
        {"restrict storage nodes", "storage.set"},
        {"create group", "a group of users"},
        {"add user to group", "a group of users"},
        {"create role", "a custom role"},
        {"vm permissions", "role.set"},
        {"api tokens", "token.add"},
        {"realms", "LDAP and Active Directory"},
        {"resource mappings", "mapping.add"},
        {"package versions", "tab.machine"},
        {"task history", "tab.history"},
        {"bulk shutdown", "node.guests.shutdown"},
        {"apply configuration", "apply a network change"},
        {"hosts", "a node's DNS servers"},
        {"container log", "a guest's log"},
        {"qm unlock", "unlock a guest"},
        {"disable start at boot", "guest.autostart.off"},
        {"shutdown order", "guest.turn"},
        {"full clone", "guest.clone"},
        {"convert to template", "guest.template"},
        {"move storage", "guest.disk_move"},
        {"reassign owner", "give a disk to another guest"},
        {"remove mount point", "guest.disk_detach"},
        {"exclude disk from backup", "tab.disk_backup"},
        {"add network device", "guest.nic_add"},
        {"add efi disk", "guest.configure"},
        {"hotplug", "guest.configure"},
        {"manage ha", "ha.add"},
        {"remove from ha", "ha.remove"},
        {"replication", "replica.add"},
        {"file restore", "backup.files"},
        {"apply pending", "guest.apply"},
        {"prefer", "guest.prefer"},
        {"preferred node", "guest.prefer"},
        {"affinity", "guest.prefer"},
        {"ha group", "rule.add"},
        {"cd/dvd drive", "guest.drive_add"},
        {"start/shutdown order", "guest.turn"},
        {"maintenance mode", "node.drain"},
        {"processors", "guest.configure"},
        {"scsi controller", "guest.configure"},
        {"qemu guest agent", "guest.configure"},
        {"add hard disk", "guest.disk_add"},
        {"resize root disk", "guest.disk_resize"},
        {"input policy", "firewall.option"},
        {"insert security group", "firewall.add.group"},
        {"create linux bridge", "network.add"},
        {"use tablet for pointer", "other options of a guest"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(GStrv) words = g_strsplit(cases[i][0], " ", -1);
        const Action *action = action_find(cases[i][1]);
        int score = action && !action->retired ? search_score_action(action, words) : 0;
        for (const Topic *topic = help_topics_get_all(); topic->title; topic++)
            if (g_str_equal(topic->title, cases[i][1]))
                score = search_score_view_by_title(topic->title, topic->synonyms, words);
        if (!score)
            g_test_fail_printf("'%s' does not find %s", cases[i][0], cases[i][1]);
    }

    g_assert_cmpint(score_of(action_find("guest.clone"), "clone wbe"), ==, 0);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    actions_register();
    views_register();

    g_test_add_func("/tui-list/pages", test_pages);
    g_test_add_func("/tui-list/every-method", test_every_method);
    g_test_add_func("/tui-list/search/commands", test_commands_are_found);
    g_test_add_func("/tui-list/search/proxmox", test_proxmox_words);
    return g_test_run();
}
