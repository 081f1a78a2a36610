/* Implements base/http_client.h. A test's function stands for all web servers, whatever the method: see sim_web_set(). */
#include "base/http_client.h"
#include "base/check.h"
#include "tests/sim/io/sim_impl.h"
#include <stdio.h>

static bool fail(char why[HTTP_WHY_MAX], const char *reason)
{
    snprintf(why, HTTP_WHY_MAX, "%s", reason);
    return false;
}

void sim_web_set(struct sim *s, sim_web web, void *arg)
{
    s->web = web;
    s->web_arg = arg;
}

void sim_http_set(struct sim *s, sim_http http, void *arg)
{
    s->http = http;
    s->http_arg = arg;
}

struct http_session *http_session_new(struct io *io)
{
    return heap_alloc(io->heap, 1);
}

void http_session_drop(struct io *io, struct http_session *session)
{
    heap_free(io->heap, session);
}

bool http_check_url(const char *url, char why[HTTP_WHY_MAX])
{
    return strncmp(url, "http://", 7) == 0 || strncmp(url, "https://", 8) == 0 ||
           fail(why, "it is no URL of a web server");
}

bool http_call(struct io *io, struct http_call *call, struct bytes *body)
{
    struct sim *s = io->s;
    const int64_t timeout = s->now + call->timeout_ms * NS_PER_MS;
    struct slice document = SLICE_NULL;

    if (call->session && s->http)
        return s->http(s->http_arg, io, call, body);
    if (!s->web)
        return fail(call->why, "the connection was refused");
    ASSERT(body->len == 0 && s->cur && s->cur->kind == LOOP_DISK);
    loop_wait(s->cur, s->now + world_draw(s, s->opt.net));
    call->status = s->web(s->web_arg, call->url, &document);
    while (call->status == 0 && !http_is_canceled(call) && s->now < timeout)
        loop_wait(s->cur, s->now + HTTP_CANCEL_MS * NS_PER_MS);
    if (call->status == 0)
        return fail(call->why, "the server doesn't respond");
    if (document.len > call->body_max)
        return fail(call->why, "the response is too large");
    bytes_add(body, document.p, document.len);
    return true;
}
