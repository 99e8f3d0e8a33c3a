/* summary/object_summary - the charts and facts of a guest or a node: the first tab of its
 * page, and the panels beside a list. */
#pragma once

#include "tui/app/page/view.h"

extern const ViewClass view_object_summary;

typedef struct ObjectSummary ObjectSummary;

ObjectSummary *object_summary_new(Console *console);
void object_summary_free(ObjectSummary *summary);
/* These draw what the model knows at once. The node is asked for the rest only when the object
 * has stayed the same for a moment, so that a cursor can run through a list for nothing. */
void object_summary_draw_detail(ObjectSummary *summary, const ModelObject *object, Box box,
                                bool with_charts);
void object_summary_draw_charts(ObjectSummary *summary, const ModelObject *object, Box box);
