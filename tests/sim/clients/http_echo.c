#include "tests/sim/clients/http_echo.h"
#include "base/check.h"
#include "base/text/text.h"

static void serve_echo(struct http_request *r)
{
    ASSERT(r->body.len <= ECHO_BODY_MAX && !http_header(r, "Refuse").p);
    http_respond_text(r, 200, arena_printf(&r->arena, "[%s]", arena_str(&r->arena, r->body)));
}

struct pieces {
    struct http_body body;
    struct heap *heap;
    int n;
};

/* Every second piece is empty. */
static bool write_piece(struct http_body *body, struct bytes *to)
{
    struct pieces *p = container_of(body, struct pieces, body);

    if (p->n % 2 == 0)
        bytes_printf(to, "piece");
    return ++p->n < 6;
}

static void free_pieces(struct http_body *body)
{
    struct pieces *p = container_of(body, struct pieces, body);

    heap_free(p->heap, p);
}

static void serve_pieces(struct http_request *r)
{
    struct pieces *p = heap_alloc(r->arena.heap, sizeof(*p));

    *p = (struct pieces){{.more = write_piece, .end = free_pieces, .is_live = slice_is(r->path, "/live")},
                         .heap = r->arena.heap};
    http_respond_in_pieces(r, HTTP_TEXT, &p->body);
}

struct mirror {
    struct http_body body;
    struct http_request *request;
};

static bool mirror_body(struct http_body *body, struct bytes *to)
{
    struct http_request *r = container_of(body, struct mirror, body)->request;

    return slice_is(r->path, "/hold") || http_take_body(r, to, http_resume);
}

static void end_mirror(struct http_body *body)
{
    (void)body; /* it lies in the request's arena */
}

static void serve_mirror(struct http_request *r)
{
    struct mirror *m = arena_alloc(&r->arena, sizeof(*m));

    *m = (struct mirror){{.more = mirror_body, .end = end_mirror, .is_live = true, .marks_end = true}, r};
    http_respond_in_pieces(r, HTTP_TEXT, &m->body);
}

struct delay {
    struct timer timer;
    struct http_request *request;
};

static void on_delay_over(struct timer *timer)
{
    http_admit(container_of(timer, struct delay, timer)->request);
}

/* A live body that ends after ECHO_SLOW_MS. */
struct late {
    struct http_body body;
    struct delay delay;
    bool has_ended;
};

static bool write_late_piece(struct http_body *body, struct bytes *to)
{
    const bool has_ended = container_of(body, struct late, body)->has_ended;

    if (has_ended)
        bytes_printf(to, "late");
    return !has_ended;
}

static void end_late(struct http_body *body)
{
    timer_stop(&container_of(body, struct late, body)->delay.timer);
}

static void on_late_piece_due(struct timer *timer)
{
    struct late *l = container_of(timer, struct late, delay.timer);

    l->has_ended = true;
    http_resume(l->delay.request);
}

static void serve_late(struct http_request *r)
{
    const struct http_world *w = r->arg;
    struct late *l = arena_alloc(&r->arena, sizeof(*l));

    *l = (struct late){{.more = write_late_piece, .end = end_late, .is_live = true, .marks_end = true},
                       .delay = {.timer.fire = on_late_piece_due, .request = r}};
    timer_set(w->loop, &l->delay.timer, loop_now(w->loop) + ECHO_SLOW_MS * NS_PER_MS);
    http_respond_in_pieces(r, HTTP_TEXT, &l->body);
}

static void admit(struct http_request *r)
{
    const struct http_world *w = r->arg;

    ASSERT(!r->body.p && r->path.len + r->query.len + r->headers.len <= ECHO_HEAD_MAX);
    ASSERT(http_host(r).len <= r->headers.len && http_parameter(r, "a").len <= r->query.len);
    if (http_header(r, "Refuse").p) {
        http_respond_text(r, 403, "refused");
    } else if (http_header(r, "Slow").p) {
        struct delay *d = arena_alloc(&r->arena, sizeof(*d));

        *d = (struct delay){.timer.fire = on_delay_over, .request = r};
        timer_set(w->loop, &d->timer, loop_now(w->loop) + ECHO_SLOW_MS * NS_PER_MS);
    } else {
        http_admit(r);
    }
}

static const struct http_route routes[] = {
    {"POST", "/echo", serve_echo, ECHO_BODY_MAX, NULL},
    {"GET", "/pieces", serve_pieces, 0, NULL},
    {"GET", "/live", serve_pieces, 0, NULL},
    {"GET", "/echo", serve_echo, ECHO_BODY_MAX, NULL},
    {"POST", "/late", serve_late, 0, NULL},
    {"POST", "/stream", serve_mirror, HTTP_STREAMED, NULL},
    {"POST", "/hold", serve_mirror, HTTP_STREAMED, NULL},
    {0},
};

void http_echo_init_http2(struct http_world *w, const struct http_protocol *http2, int conns_max)
{
    http_world_init(w, &(struct http_options){.routes = routes,
                                              .admit = admit,
                                              .arg = w,
                                              .headers = "",
                                              .not_found = "none",
                                              .conns_max = conns_max,
                                              .http2 = http2,
                                              .head_max = ECHO_HEAD_MAX});
}

void http_echo_init(struct http_world *w)
{
    http_echo_init_http2(w, NULL, 2);
}
