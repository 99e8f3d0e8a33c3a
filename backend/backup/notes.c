#include "backend/backup/notes.h"

#include <string.h>

BackupNotes backup_notes_split_test_result(const char *notes)
{
    const char *end = notes ? strrchr(notes, '\n') : NULL, *last = end ? end + 1 : notes;
    const char *tested;
    if (last && g_str_has_prefix(last, BACKUP_TEST_MARK "passed 2"))
        tested = "passed";
    else if (last && g_str_has_prefix(last, BACKUP_TEST_MARK "failed 2"))
        tested = "failed";
    else
        return (BackupNotes){g_strdup(notes)};

    return (BackupNotes){end ? g_strndup(notes, (gsize)(end - notes)) : NULL, g_strdup(last),
                         tested};
}

void backup_notes_clear(BackupNotes *notes)
{
    g_free(notes->own);
    g_free(notes->test);
}
