/* Gets the bytes of headers back from the JSON of the column `headers` (decoder.h). */
#pragma once
#include "base/mem.h"
#include <sqlite3.h>

/* Parses {"hex":"00ff"}, without blanks. */
bool sql_header_parse_hex(struct arena *a, struct slice json, struct slice *out);
/* Adds headers_contain(headers, text) for the search of `weir ui`: does a name or a value have the text, in any case of A to Z? */
void sql_headers_register(sqlite3 *db, struct heap *heap);
