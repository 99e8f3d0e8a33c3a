/* The event log, newest first. */
#include "tui/app/page/list_page.h"

static const ListColumn columns[] = {{"text", ""}, {0}};

static const ListSetup events = {
    .table = &(const TableSetup){.kind = OBJECT_EVENT,
                                 .columns = "time severity node object text who",
                                 .sort = "-time",
                                 .empty = "Nothing has happened yet."},
    .columns = columns,
    .name = "object"};

LIST_VIEW(view_events, events, .name = "events", .title = "Events", .top = true);
