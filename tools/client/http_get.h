/* Fetches one page from a web server and waits for it.
 * Loop: the main thread. */
#pragma once
#include "base/mem.h"

/* Appends the body to `out`. false: the server didn't answer, or not with status 200. */
bool http_get(const char *host, const char *port, const char *path, int timeout_s, struct bytes *out);
