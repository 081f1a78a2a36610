/* The files of the page: those of files.def, and the style sheet of the brokers' status page. Any thread. */
#pragma once
#include "base/mem.h"

/* Returns the file with this path in a URL, and sets its media type. Null: there is no such file. */
struct slice ui_find_file(struct slice path, const char **type);
