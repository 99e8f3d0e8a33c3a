#include "tui/app/action/answers.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "tui/app/core/core.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/table_dialog.h"
#include "tui/model/firewall.h"

void console_show_new_token_dialog(Console *console, const json_t *result)
{
    g_autoptr(Page) page = page_new(screen_glyphs(console->screen));
    page_add_line(page, ROLE_WARNING, "Copy the token now: it is not shown again.");
    page_add_section_heading(page, NULL);
    page_add_line(page, ROLE_TITLE, token_add_result(result).token);
    list_show_text_dialog(console, "New token", page);
}

void console_show_backup_key_dialog(Console *console, const json_t *result)
{
    const char *file = backup_key_export_result(result).file;
    if (!file)
        return;

    g_autoptr(Page) page = page_new(screen_glyphs(console->screen));
    page_add_line(
        page, ROLE_WARNING,
        "Keep a copy outside the cluster: if the cluster is lost, the backups cannot be "
        "read without it.");
    page_add_section_heading(page, NULL);
    SPLIT_EACH (line, file, "\n")
        page_add_line(page, ROLE_TEXT, line);
    list_show_text_dialog(console, "Key file", page);
}

void console_show_pruned_backups_dialog(Console *console, const json_t *result)
{
    static const ListColumn columns[] = {{"id", "Backup"},
                                         {"name", "Name"},
                                         {"kept", "Stays", .rank = COLUMN_ESSENTIAL},
                                         {"why", "Why", LIST_REASON},
                                         {0}};
    static const RecordSetup setup = {.columns = columns};
    const json_t *backups = backup_prune_result(result).backups;
    if (!json_array_size(backups))
        return;

    if (wire_get_boolean(result, "preview", FALSE))
        table_dialog_show(console, "Pruning preview", &setup, backups, NULL);
    else
        table_dialog_show(
            console, "Pruning result", &setup, backups,
            "Backups share their data, so only a clean-up frees their space: choose "
            "':clean up a backup storage'.");
}

static void show_report(Console *console, const char *title, WireStrings report)
{
    g_autoptr(Page) page = page_new(screen_glyphs(console->screen));
    STRINGS_EACH (line, report)
        page_add_line(page, ROLE_TEXT, line);
    list_show_text_dialog(console, title, page);
}

void console_show_restore_report(Console *console, const json_t *result)
{
    show_report(console, "Settings from the backup",
                backup_restore_settings_result(result).report);
}

void console_show_adoption_report(Console *console, const json_t *result)
{
    show_report(console, "Backups of another cluster", backup_adopt_result(result).report);
}

void console_show_failover_preview(Console *console, const json_t *result)
{
    static const ListColumn columns[] = {{"id", "Guest"},
                                         {"name", "Name"},
                                         {"outcome", "What"},
                                         {"node", "On"},
                                         {"reason", "Why", LIST_REASON},
                                         {0}};
    const HaPreviewResult preview = ha_preview_result(result);
    const NodeLossItem loss = node_loss_item(json_array_get(preview.nodes, 0));
    g_autofree char *title = g_strdup_printf("If %s is lost", WIRE_OR(loss, node, "?"));
    g_autofree char *note =
        g_strdup_printf("Tolerated: %s. %s", WIRE_OR(loss, borne, "unknown"), loss.reason);

    table_dialog_show(console, title, &(RecordSetup){.columns = columns}, preview.guests, note);
}

void console_confirm_firewall_change(Console *console, const json_t *result)
{
    const char *trial = firewall_set_result(result).trial;
    if (trial)
        console_begin_action(
            console, action_find("firewall.confirm"),
            &(ActionCall){CALL_ANY_NODE, .given = json_pack("{s:s}", "trial", trial)});
}

void console_show_firewall_verdict(Console *console, const json_t *result)
{
    g_autoptr(Page) page = page_new(screen_glyphs(console->screen));
    g_autofree char *text = firewall_verdict_text(result);
    SPLIT_EACH (line, g_strchomp(text), "\n")
        page_add_line(page, ROLE_TEXT, line);
    STRINGS_EACH (remark, result_notes(result).remarks)
        page_add_line(page, ROLE_WARNING, remark);

    list_show_text_dialog(console, "The firewall's verdict", page);
}
