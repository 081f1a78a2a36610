/* Implements base/http_client.h. A test's function stands for all web servers: see sim_web_set(). */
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

bool http_get(struct io *io, struct http_get *get, struct bytes *body)
{
    struct sim *s = io->s;
    const int64_t timeout = s->now + get->timeout_ms * NS_PER_MS;
    struct slice document = SLICE_NULL;

    if (!s->web)
        return fail(get->why, "the connection was refused");
    ASSERT(body->len == 0 && s->cur && s->cur->kind == LOOP_DISK);
    loop_wait(s->cur, s->now + world_draw(s, s->opt.net));
    get->status = s->web(s->web_arg, get->url, &document);
    while (get->status == 0 && !get->canceled && s->now < timeout)
        loop_wait(s->cur, s->now + HTTP_CANCEL_MS * NS_PER_MS);
    if (get->status == 0)
        return fail(get->why, "the server doesn't respond");
    if (document.len > get->body_max)
        return fail(get->why, "the response is too large");
    bytes_add(body, document.p, document.len);
    return true;
}
