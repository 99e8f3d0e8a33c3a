/* The fields of a method's form: their creation, initial texts, values and validation. */
#include "tui/widget/method_form_private.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/values/size_text.h"
#include "tui/model/parameter.h"
#include "tui/widget/choices.h"

#include <string.h>

#define CHOSEN_DEVICE "(device)"

Field *field_at(const MethodForm *form, guint index)
{
    return index < form->fields->len ? &g_array_index(form->fields, Field, index) : NULL;
}

const char *field_text(const Field *field)
{
    return field->input.text->str;
}

static bool is_boolean_param(const WireParameter *row)
{
    return row->type == WIRE_TYPE_BOOLEAN;
}

bool field_is_switch(const Field *field)
{
    return field->row && is_boolean_param(field->row);
}

/* Whether the row is the type of a guest that the form creates. */
static bool is_type_of_new_guest(const MethodForm *form, const WireParameter *row)
{
    return g_str_equal(row->name, "type") &&
           wire_parameters_find(form->setup.parameters, "entrypoint");
}

/* Returns the field's text as the method knows it. */
static const char *field_value_text(const Field *field)
{
    if (g_str_equal(field->row->name, "type") &&
        g_str_equal(field_text(field), METHOD_FORM_APPLICATION))
        return "ct";
    return field_text(field);
}

/* Only an application has a restart policy. A new guest is one by its type, or by its
 * template's name: an image is saved as a plain tar file, and a system's template is
 * compressed. */
static bool is_about_application(const MethodForm *form)
{
    if (form->now)
        return json_object_get(form->now, "restart") != NULL;

    ARRAY_EACH (const Field, field, form->fields) {
        const char *name = field->row ? field->row->name : "";
        if (g_str_equal(name, "type") &&
            g_str_equal(field_text(field), METHOD_FORM_APPLICATION))
            return true;
        if (g_str_equal(name, "template"))
            return g_regex_match_simple("^docker://|\\boci\\b|\\.tar$", field_text(field), 0,
                                        0);
    }
    return false;
}

static bool is_only_for_applications(const MethodForm *form, const Field *field)
{
    if (field->row && text_is_any(field->row->offers, "guest.image_volumes"))
        return true;
    return text_is_any(form->pages[field->page].name, WIRE_PAGE_APPLICATION);
}

bool field_applies(const MethodForm *form, const Field *field)
{
    if (is_only_for_applications(form, field) && !is_about_application(form))
        return false;

    return field->row && !field->absent &&
           wire_parameter_condition_holds(field->row, form->chosen);
}

bool field_is_editable(const MethodForm *form, const Field *field)
{
    return !field->fixed && field_applies(form, field);
}

/* The initial text may depend on other fields: on the device that the form is about, or on the
 * operating system of a new guest. */
static char *initial_field_text(const MethodForm *form, const WireParameter *row)
{
    if (row->syntax == WIRE_SYNTAX_VARIABLES)
        return g_strdup(""); /* they are added to the present ones, which are secret */

    const json_t *of_device =
        json_object_get(form->now, wire_get_string(form->chosen, CHOSEN_DEVICE, ""));
    const char *usual = wire_parameter_default(row, form->chosen);
    /* If the default bridge does not exist, leave the field empty, so that the node chooses
     * one. */
    if (usual && row->names == WIRE_NAMES_BRIDGE &&
        !json_object_get(json_object_get(form->known, row->name), usual))
        usual = NULL;
    char *text = NULL;
    if (form->now)
        text = wire_parameter_to_text(
            row, json_object_get(of_device ? of_device : form->now, row->name));
    else if (!is_boolean_param(row))
        text = g_strdup(usual);
    else if (g_strcmp0(usual, "true") == 0)
        text = g_strdup("yes");
    return text ? text : g_strdup(is_boolean_param(row) ? "no" : "");
}

bool field_value_is_existing_device(const MethodForm *form, const Field *field)
{
    return field->row && field->row->required &&
           json_is_object(json_object_get(form->now, field_text(field)));
}

/* ---- values ---- */

bool field_should_be_submitted(const MethodForm *form, const Field *field)
{
    bool same = strcmp(field_text(field), field->before) == 0;
    if (!field_applies(form, field) ||
        (form->setup.assigns && g_strcmp0(field->row->name, form->setup.chooser) == 0))
        return false;

    if (field->row->required || field->stated)
        return true;
    if (form->setup.several && field->edited && field_is_switch(field))
        return true;

    if (form->setup.assigns)
        return !same || (!form->now && field->row->initial);
    /* Emptying the field of an existing setting removes the setting. */
    return !same && (*field_text(field) || form->now);
}

/* A form has one line for all variables, or for all their files. */
static json_t *parse_variables(const Field *field, GError **error)
{
    g_auto(GStrv) words = NULL;
    if (!g_shell_parse_argv(field_text(field), NULL, &words, NULL))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "%s must be words as in a shell, with each quote closed",
                              field->label);
    return wire_array_from_strv(words);
}

/* Returns a new reference, or NULL if the text is invalid. An empty optional number is 0. */
static json_t *parse_field_value(const Field *field, GError **error)
{
    if (field->row->syntax == WIRE_SYNTAX_VARIABLES)
        return parse_variables(field, error);

    /* The error names the field as the form does. */
    WireParameter row = *field->row;
    row.name = field->label;

    if (field->choices.several && strchr(field->choices.separators, ' ')) {
        g_auto(GStrv) values = choices_split(&field->choices, &field->input);
        g_autofree char *text =
            g_strjoinv(field->row->type == WIRE_TYPE_STRINGS ? "," : " ", values);
        return wire_parameter_from_text(&row, text, error);
    }

    bool zero =
        !*field_text(field) && !field->row->required && field->row->type == WIRE_TYPE_INTEGER;
    return wire_parameter_from_text(&row, zero ? "0" : field_value_text(field), error);
}

/* If the method has the parameter `unset`, an emptied field is sent in that list. */
static bool should_send_field_as_unset(const MethodForm *form, const Field *field)
{
    return !*field_text(field) && !field->row->required &&
           wire_parameters_find(form->setup.parameters, "unset");
}

json_t *fields_to_params(const MethodForm *form, bool with_digest)
{
    json_t *params = json_object();
    g_autoptr(json_t) unset = json_array();
    ARRAY_EACH (const Field, field, form->fields) {
        if (!field_should_be_submitted(form, field) ||
            (field->fixed && field->row->names == WIRE_NAMES_DIGEST && !with_digest))
            continue;

        json_t *value = parse_field_value(field, NULL);
        if (value)
            json_object_set_new(params, field->row->name, value);
        else if (should_send_field_as_unset(form, field))
            json_array_append_new(unset, json_string(field->row->name));
    }

    (void)json_array_extend(unset, json_object_get(params, "unset"));
    if (json_array_size(unset) > 0)
        json_object_set(params, "unset", unset);
    return params;
}

/* A new guest with no other login gets the user's SSH keys, until that field is edited. */
static void prefill_ssh_keys(const MethodForm *form)
{
    for (guint i = 0; i < form->fields->len && !form->now; i++) {
        Field *field = field_at(form, i);
        if (!field->row || field->edited || strcmp(field->row->name, "sshkeys") != 0)
            continue;

        text_input_set_text(&field->input, "");
        g_autoptr(json_t) params = fields_to_params(form, true);
        g_autoptr(json_t) files = parameters_give_guest_no_login(form->setup.parameters, params)
                                      ? parameter_list_public_key_files()
                                      : NULL;
        g_autofree char *text = wire_parameter_to_text(field->row, files);
        text_input_set_text(&field->input, text ? text : "");
    }
}

json_t *fields_get_edited_texts(const MethodForm *form)
{
    json_t *typed = json_object();
    ARRAY_EACH (const Field, field, form->fields) {
        if (!field->edited)
            continue;

        /* A proposal that the user has removed must stay removed. */
        const bool proposed = field->preset || g_str_equal(field->row->name, "sshkeys");
        if (proposed || !g_str_equal(field_text(field), field->before))
            wire_set_string(typed, field->row->name, field_text(field));
    }
    return typed;
}

void field_set_remark(Field *field, char *text, bool warns)
{
    text_replace_owned(&field->remark, text);
    field->warns = warns;
}

static char *explain_unknown_name(const MethodForm *form, const Field *field)
{
    const json_t *known = json_object_get(form->known, field->row->name);
    g_auto(GStrv) words = choices_split(&field->choices, &field->input);
    for (char **word = words; known && *word; word++)
        if (**word && !json_object_get(known, *word))
            return g_strdup_printf(
                "There is no %s '%s' here.",
                wire_object_kind_display_name(wire_parameter_get_object_kind(field->row)),
                *word);
    return NULL;
}

bool field_check(const MethodForm *form, Field *field)
{
    if (field->fixed || !field_should_be_submitted(form, field) ||
        should_send_field_as_unset(form, field))
        return true;
    if (text_input_is_full(&field->input)) {
        field_set_remark(
            field, g_strdup("This text is too long for a form, and its end is lost."), false);
        return false;
    }

    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) value = parse_field_value(field, &error);
    if (value && !field->remark)
        field_set_remark(field, explain_unknown_name(form, field), true);
    else if (error)
        field_set_remark(field,
                         *field_text(field) || !field->row->required
                             ? g_strdup_printf("%s.", error->message)
                             : g_strdup_printf("%s is required.", field->label),
                         false);
    return value != NULL;
}

/* A hidden field keeps its text, but must not decide on others: a container has no OS type. */
static const char *get_deciding_text(const MethodForm *form, const Field *field)
{
    if (field->row->initial && !wire_parameter_condition_holds(field->row, form->chosen))
        return field->row->initial;
    return field_value_text(field);
}

void fields_refresh_choices_and_defaults(const MethodForm *form)
{
    ARRAY_EACH (const Field, field, form->fields) {
        if (field->row &&
            (field->row->choices || g_str_equal(field->row->name, "unprivileged")))
            json_object_set_new(form->chosen, field->row->name,
                                json_string(get_deciding_text(form, field)));
        if (field_value_is_existing_device(form, field))
            json_object_set_new(form->chosen, CHOSEN_DEVICE, json_string(field_text(field)));
    }

    ARRAY_EACH (Field, field, form->fields) {
        if (!field->row)
            continue;
        g_autofree char *old = g_steal_pointer(&field->before);
        field->before = initial_field_text(form, field->row);
        if (!field->fixed && strcmp(old, field->before) != 0 &&
            strcmp(old, field_text(field)) == 0)
            text_input_set_text(&field->input, field->before);
    }

    prefill_ssh_keys(form);
}

/* Clears the gateway when the address becomes dhcp or auto: only a static address has one. */
static void clear_gateway_if_dhcp(const MethodForm *form, const Field *address)
{
    if (!parameter_name_in_list(address->row->name, "address address6") ||
        !parameter_name_in_list(field_text(address), "dhcp auto"))
        return;

    const char *name = g_str_has_suffix(address->row->name, "6") ? "gateway6" : "gateway";
    ARRAY_EACH (Field, field, form->fields)
        if (field->row && !field->fixed && !field->edited &&
            g_str_equal(field->row->name, name)) {
            text_input_set_text(&field->input, "");
            field->edited = true;
        }
}

void field_finish_input(const MethodForm *form, Field *field)
{
    enum { MEANS_BYTES = 1 << 20 };
    if (!field || !field->row)
        return;
    const char *unit = size_text_get_bare_unit(field->row);
    g_autofree char *typed = g_strdup(field_text(field));
    choices_accept(&field->choices, &field->input);
    if (!g_str_equal(typed, field_text(field))) {
        field_set_remark(field, NULL, false);
        fields_refresh_choices_and_defaults(form);
    }

    char *doubt = field->edited ? size_text_explain_implausible(field->row, typed) : NULL;
    if (doubt)
        field_set_remark(field, doubt, true);

    /* A number that is refused for lack of a unit must not get one here. */
    if (unit && size_text_parse(field->row, field_text(field), &(guint64){0}) &&
        g_ascii_string_to_unsigned(field_text(field), 10, 1, MEANS_BYTES - 1, NULL, NULL)) {
        g_autofree char *text = g_strdup_printf("%s%c", field_text(field), *unit);
        text_input_set_text(&field->input, text);
    }
    if (!field->edited)
        return;
    clear_gateway_if_dhcp(form, field);
    (void)field_check(form, field);
}

/* ---- pages ---- */

/* Returns whether "More" hides fields on the page; never if the page has only rare fields. */
static bool hides_advanced_fields(const MethodForm *form, guint page)
{
    bool has[2] = {false, false};
    ARRAY_EACH (const Field, field, form->fields)
        has[field->rare] |= field->page == page && field_is_editable(form, field);
    return has[false] && has[true] && !form->pages[page].unfolded;
}

bool field_is_on_page(const MethodForm *form, const Field *field, guint page)
{
    if (!field->row)
        return field->page == page && hides_advanced_fields(form, page);
    return field->page == page && field_is_editable(form, field) &&
           !(field->rare && hides_advanced_fields(form, page));
}

guint fields_next_index_on_page(const MethodForm *form, guint page, guint from)
{
    while (from < form->fields->len && !field_is_on_page(form, field_at(form, from), page))
        from++;
    return from;
}

bool fields_page_is_shown(const MethodForm *form, guint page)
{
    return page == form->page_count ||
           fields_next_index_on_page(form, page, 0) < form->fields->len;
}

/* ---- construction and destruction ---- */

/* Returns what separates the field's values, or "" if it takes only one. */
static const char *get_separators(const MethodForm *form, const WireParameter *row)
{
    if (row->type != WIRE_TYPE_STRINGS)
        return parameter_name_in_list(row->name, form->setup.spaced) ? " ," : "";

    if (row->syntax == WIRE_SYNTAX_VARIABLES)
        return "";

    const bool items_have_spaces =
        row->verbatim || row->assigns || row->names == WIRE_NAMES_FILE ||
        parameter_name_in_list(row->name, "command options set paths exclude_disks");
    return items_have_spaces ? "," : ", ";
}

/* Returns whether a value that is not listed may be meant: a new tag, a deleted guest, a path.
 */
static bool takes_unlisted_values(const MethodForm *form, const WireParameter *row)
{
    if (row->choices)
        return false;
    if (parameter_name_in_list(row->name, form->setup.paths) || g_str_equal(row->name, "of"))
        return true;
    if (row->offers)
        return parameter_name_in_list(
            row->offers,
            "storage.scan disk.scan node.devices vnet.addresses zone.list guest.image_volumes");

    const WireNames names = wire_parameter_get_object_kind(row);
    if (names != WIRE_NAMES_NOTHING)
        return names == WIRE_NAMES_FILE || names == WIRE_NAMES_TAG;
    return !parameter_name_in_list(row->name, "boot revert macro group service nodes proto");
}

void field_set_choices(const MethodForm *form, Field *field, const json_t *offers)
{
    const WireParameter *row = field->row;
    const char *fixed = is_boolean_param(row) ? "no|yes" : row->choices;
    bool may_be_unset = !row->required && !row->initial && !is_boolean_param(row);
    g_autoptr(json_t) own = json_array();
    SPLIT_EACH (word, fixed, "|") {
        const json_t *offer =
            wire_array_find(json_object_get(offers, row->name), "value", word);
        if (!choice_offer(offer).withdrawn)
            json_array_append_new(own, json_string(word));
    }
    if (is_type_of_new_guest(form, row))
        json_array_append_new(own, json_string(METHOD_FORM_APPLICATION));

    field->choices.separators = get_separators(form, row);
    field->choices.several = *field->choices.separators != '\0';
    field->choices.alone = row->type == WIRE_TYPE_STRING ? "none" : NULL;
    field->choices.known = json_object_get(form->known, row->name);
    field->choices.ordered = field->choices.several && g_str_equal(row->name, "boot");
    field->choices.closed = fixed && !field->choices.several;
    field->choices.examples = takes_unlisted_values(form, row);
    field->choices.none = row->names == WIRE_NAMES_MEDIUM &&
                          (!row->default_text || g_str_equal(row->default_text, "none"));
    choices_set_from_json(&field->choices, fixed ? own : json_object_get(offers, row->name),
                          may_be_unset);
    choices_set_labels(&field->choices, json_object_get(offers, row->name));
}

/* Derives a label from the name: "Keep last" for keep_last. Terse names get their own. */
static char *parameter_label(const WireParameter *row)
{
    static const char *const terse[][2] = {{"of", "Guest"},
                                           {"who", "User or @group"},
                                           {"job", "Job number"},
                                           {"unset", "Reset to default"}};

    if (row->label)
        return g_strdup(row->label);
    for (size_t i = 0; i < G_N_ELEMENTS(terse); i++)
        if (g_str_equal(row->name, terse[i][0]))
            return g_strdup(terse[i][1]);
    if (parameter_name_in_list(row->name, "last hourly daily weekly monthly yearly"))
        return g_strconcat("Keep ", row->name, NULL);

    char *label = g_strdelimit(g_strdup(row->name), "_", ' ');
    *label = g_ascii_toupper(*label);
    return label;
}

/* A `confirm` parameter gets a form field only if it is a list; a dialog asks for a string. */
static bool is_omitted_from_form(const WireParameter *row, const MethodFormSetup *setup)
{
    if ((row->label && !*row->label) || row->type == WIRE_TYPE_OBJECT)
        return true;
    if (parameter_name_in_list(row->name, "revision stated"))
        return true;
    if (strcmp(row->name, "confirm") == 0 && row->type == WIRE_TYPE_STRING)
        return true;
    return setup->only && !row->required && !parameter_name_in_list(row->name, setup->only);
}

bool method_form_has_fields(const MethodFormSetup *setup)
{
    for (const WireParameter *row = setup->parameters; row && row->name; row++)
        if (!is_omitted_from_form(row, setup) && !json_object_get(setup->given, row->name))
            return true;
    return false;
}

static bool is_advanced_parameter(const WireParameter *row, const MethodFormSetup *setup)
{
    return !row->required && (setup->usual ? !parameter_name_in_list(row->name, setup->usual)
                                           : parameter_name_in_list(row->name, setup->rare));
}

/* Returns whether a required field is prefilled with its first choice. It is not if that would
 * guess a guest, or a node for a guest that is not known yet, or if the first choice is "". */
static bool defaults_to_first_choice(const Field *field, const MethodFormSetup *setup)
{
    const GPtrArray *words = field->choices.words;
    if (!words || !words->len || field->choices.several)
        return false;
    if (!field->row->required || *field_text(field))
        return false;

    const json_t *first = json_array_get(json_object_get(setup->offers, field->row->name), 0);
    if (g_strcmp0(choice_offer(first).value, "") == 0)
        return false;

    WireNames names = wire_parameter_get_object_kind(field->row);
    bool lacks_guest = wire_parameters_find(setup->parameters, "guest") &&
                       !json_object_get(setup->given, "guest") &&
                       !json_object_get(setup->preset, "guest");
    return names != WIRE_NAMES_GUEST && !(names == WIRE_NAMES_NODE && lacks_guest);
}

/* A webhook's URL and an application's settings are secret, but a typo must be visible. */
static bool is_typed_blindly(const WireParameter *row)
{
    if (row->syntax == WIRE_SYNTAX_URL || row->syntax == WIRE_SYNTAX_VARIABLES)
        return false;
    return row->secret && !parameter_name_in_list(row->name, "entrypoint command check");
}

static void add_field(MethodForm *form, const WireParameter *row, guint page,
                      const MethodFormSetup *setup)
{
    g_autofree char *given =
        wire_parameter_to_text(row, json_object_get(setup->given, row->name));
    g_autofree char *preset =
        wire_parameter_to_text(row, json_object_get(setup->preset, row->name));
    const json_t *running = json_object_get(setup->running, row->name);
    g_autofree char *old = json_is_null(running) ? NULL : wire_parameter_to_text(row, running);

    Field field = {.row = row,
                   .page = page,
                   .fixed = given != NULL,
                   .preset = preset != NULL,
                   .stated = preset && is_boolean_param(row),
                   .absent = !given && is_omitted_from_form(row, setup),
                   .rare = is_advanced_parameter(row, setup),
                   .label = parameter_label(row),
                   .before = initial_field_text(form, row),
                   .waits = running ? g_strdup_printf("pending, now %s", old ? old : "unset")
                                    : NULL};

    field_set_choices(form, &field, setup->offers);
    text_input_init(&field.input, given ? given : preset ? preset : field.before);
    field.input.hidden = is_typed_blindly(row);
    if (field.choices.words && defaults_to_first_choice(&field, setup))
        text_input_set_text(&field.input, field.choices.words->pdata[0]);

    /* Unfold "More" if it would hide a value that is sent, or a pending change. */
    form->pages[page].unfolded |= field.rare && !given && !field.absent &&
                                  (field.waits || json_object_get(setup->typed, row->name) ||
                                   (preset && strcmp(preset, field.before) != 0));
    g_array_append_val(form->fields, field);
}

static guint find_or_add_form_page(MethodForm *form, const char *name)
{
    guint page = 0;
    while (page < form->page_count && strcmp(form->pages[page].name, name) != 0)
        page++;
    if (page == form->page_count && page < METHOD_FORM_PAGES_MAX)
        form->pages[form->page_count++].name = name;
    return MIN(page, form->page_count - 1);
}

static void add_fields_to_form_page(MethodForm *form, guint wanted, bool rare,
                                    const MethodFormSetup *setup)
{
    const char *name = "General";
    for (const WireParameter *row = setup->parameters; row && row->name; row++) {
        name = row->page && !setup->only ? row->page : name;
        if (find_or_add_form_page(form, name) == wanted &&
            is_advanced_parameter(row, setup) == rare)
            add_field(form, row, wanted, setup);
    }
}

static void restore_edited_texts(const MethodForm *form, const json_t *typed)
{
    ARRAY_EACH (Field, field, form->fields) {
        const char *text =
            field->row && !field->fixed ? wire_get_string(typed, field->row->name, NULL) : NULL;
        field->edited = text != NULL;
        if (text)
            text_input_set_text(&field->input, text);
    }
    fields_refresh_choices_and_defaults(form);
}

void fields_init_from_form_setup(MethodForm *form, const MethodFormSetup *setup)
{
    form->fields = g_array_new(FALSE, TRUE, sizeof(Field));
    for (guint page = 0; page < MAX(form->page_count, 1); page++) {
        Field more = {.page = page, .label = g_strdup("More"), .before = g_strdup("")};
        text_input_init(&more.input, "");
        add_fields_to_form_page(form, page, false, setup);
        g_array_append_val(form->fields, more);
        add_fields_to_form_page(form, page, true, setup);
    }
    form->pages[form->page_count].name = "Summary";

    /* Restore the user's input twice: the first pass updates dependent defaults, overwriting
     * any input equal to the previous default. The second pass restores that input. */
    restore_edited_texts(form, setup->typed);
    restore_edited_texts(form, setup->typed);
}

void fields_clear(MethodForm *form)
{
    ARRAY_EACH (Field, field, form->fields) {
        text_input_clear(&field->input);
        choices_clear(&field->choices);
        g_free(field->label);
        g_free(field->before);
        g_free(field->waits);
        g_free(field->remark);
    }
    g_array_unref(form->fields);
}
