/* Routes for an http_world that use each ability of the server.
 *
 *   POST /echo     responds with [BODY]           GET /pieces   responds with "piece" three times
 *   GET  /live     sends "piece" and then waits   POST /stream  sends each part of its body back as it arrives
 *   GET  /echo     does the same as POST /echo    POST /late    sends "late" after ECHO_SLOW_MS, as a live body
 *   POST /hold     never takes its streamed body
 *
 * A request with the header Refuse gets 403. One with the header Slow is admitted after ECHO_SLOW_MS. */
#pragma once
#include "tests/sim/clients/http_world.h"

enum { ECHO_HEAD_MAX = 300, ECHO_BODY_MAX = 20, ECHO_SLOW_MS = 50 };

void http_echo_init(struct http_world *w);
void http_echo_init_http2(struct http_world *w, const struct http_protocol *http2, int conns_max);
