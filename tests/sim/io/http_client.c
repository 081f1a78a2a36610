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

    if (!s->web)
        return fail(call->why, "the connection was refused");
    ASSERT(body->len == 0 && s->cur && s->cur->kind == LOOP_DISK);
    loop_wait(s->cur, s->now + world_draw(s, s->opt.net));
    call->status = s->web(s->web_arg, call->url, &document);
    while (call->status == 0 && !call->canceled && s->now < timeout)
        loop_wait(s->cur, s->now + HTTP_CANCEL_MS * NS_PER_MS);
    if (call->status == 0)
        return fail(call->why, "the server doesn't respond");
    if (document.len > call->body_max)
        return fail(call->why, "the response is too large");
    bytes_add(body, document.p, document.len);
    return true;
}
