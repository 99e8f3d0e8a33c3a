/* widget/menu - a few choices under headings, side by side.
 *
 * Uses a picker's items and callbacks (picker.h), and requests the items once. The items of a
 * group must be contiguous. Items without a group are hidden, but their keys work. */
#pragma once

#include "tui/widget/picker.h"

/* At least one item must have a group and no refusal; the cursor begins on the first such. */
Overlay *menu_new(const PickerSetup *setup);
