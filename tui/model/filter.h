/* model/filter - the filter language of tables. Pure.
 *
 *    filter := term { term }              all terms must hold
 *    term   := [ "!" ] ( field op value | value )
 *    op     := ":" | "=" | "!=" | "<" | "<=" | ">" | ">="
 *    value  := word | '"' anything '"' | "~" regex
 *
 * A bare value is searched for case-insensitively in every text field. field:text matches a
 * substring; field=text matches the whole field or, for tags and addresses, one whole word of
 * it; field:~re matches a regular expression. Numbers take the units K M G T (powers of 1024),
 * % is allowed, and times are durations: up>2d. An unknown value matches only negated terms;
 * "field:-" selects exactly the unknown values.
 *
 * The fields are those of model/fields for the kind; "tag" is short for "tags", "address" for
 * "addresses". */
#pragma once

#include "tui/model/fields.h"

typedef struct Filter Filter;

/* Parses a filter. The empty text matches everything. Fails with WIRE_ERROR_PARAMS, naming the
 * term and its problem. */
Filter *filter_parse(ObjectKind kind, const char *text, GError **error);
void filter_free(Filter *filter);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Filter, filter_free)

bool filter_matches(const Filter *filter, const Model *model, const ModelObject *object);
/* Returns a mask of the fields that the filter depends on. No others affect the result. */
guint64 filter_used_fields_mask(const Filter *filter);
