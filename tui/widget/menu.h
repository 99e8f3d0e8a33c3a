/* widget/menu - a few choices under headings, side by side.
 *
 * It takes a picker's items and callbacks (picker.h), and asks for the items once. Items of a
 * group must follow each other. Those without a group are not shown, but their keys work.
 */
#pragma once

#include "tui/widget/picker.h"

/* At least one item must have a group and no refusal; the cursor begins on the first such. */
Overlay *menu_new(const PickerSetup *setup);
