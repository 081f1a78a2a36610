/* Fetches one page from a web server and waits for it. net/http/response.h has the protocol; this is only a blocking socket.
 * Loop: the main thread. */
#pragma once
#include "base/mem.h"

/* url: http://… Appends the body to `out`. false: the server didn't respond, or not with status 200. */
bool http_get(const char *url, int timeout_s, struct bytes *out);
