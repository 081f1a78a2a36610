/* Lets a handler go through a long list in steps, so that its loop serves other connections in between. */
#include "broker/request/internal.h"

struct element_steps {
    struct msg next_step;
    struct net_request *request;
    int32_t at, n;
    void *state;
    element_fn visit;
    void (*done)(void *state);
};

static void on_step_due(struct msg *msg);

static void run_step(struct request *r)
{
    struct element_steps *s = container_of(r, struct net_request, r)->steps;
    const int32_t end = r->conn && s->n - s->at > ELEMENTS_PER_STEP ? s->at + ELEMENTS_PER_STEP : s->n;

    while (s->at < end && !allowance_exceeded(r->arena.allowance))
        s->visit(r, s->at++, s->state);
    if (allowance_exceeded(r->arena.allowance)) {
        request_respond(r); /* closes the connection, because the limit is exceeded */
    } else if (s->at >= s->n) {
        s->done(s->state);
    } else {
        request_pause_connection(r);
        loop_post(r->net->loop, &s->next_step, on_step_due);
    }
}

/* Each step must be admitted anew by the audit log. Otherwise a user could begin many requests before their
 * lines count. */
static void on_step_due(struct msg *msg)
{
    struct net_request *q = container_of(msg, struct element_steps, next_step)->request;

    q->may_change = false;
    if (!q->r.conn)
        request_abort(&q->r);
    else if (q->r.handler->traits & AUDITED && !request_may_change(&q->r))
        audit_backlog_wait(&q->r, run_step);
    else
        request_continue(&q->r, run_step);
}

void request_for_each(struct request *r, int32_t n, void *state, element_fn visit, void (*done)(void *state))
{
    struct net_request *q = container_of(r, struct net_request, r);

    q->steps = arena_alloc(&r->arena, sizeof(*q->steps));
    *q->steps = (struct element_steps){.request = q, .n = n, .state = state, .visit = visit, .done = done};
    run_step(r);
}

void request_continue(struct request *r, void (*run)(struct request *r))
{
    struct conn *c = r->conn;
    const int64_t from = loop_spent(c->net->loop);

    c->paused = false;
    run(r); /* may end the request, or pause the connection again */
    c->busy_ns += loop_spent(c->net->loop) - from;
    conn_resume(c);
}
