#include "broker/request/internal.h"

/* One request may add 50,000 lines or more beyond its user's limit. The node's limit is far above that, so
 * one user doesn't reach it. */
enum { NODE_LINES_MIN = 32 * AUDIT_USER_LINES_MAX, MEMORY_PER_LINE = 8192, CHECK_NS = 10 * NS_PER_MS };

/* The lines that one user has added in one callback. */
struct line_charge {
    struct list link;
    struct account *account;
    int64_t at, lines;
    uint64_t end; /* log_progress.added after the last of these lines */
};

static void check_later(struct net *net)
{
    if (list_empty(&net->audit.check.link))
        timer_set(net->loop, &net->audit.check, loop_now(net->loop) + CHECK_NS);
}

/* ---- Lines ---- */

void audit_backlog_add_line(struct net *net, struct account *user)
{
    struct list *charges = &net->audit.charges;
    struct line_charge *c = list_last(charges, struct line_charge, link);

    if (!c || c->account != user || c->at != loop_now(net->loop)) {
        c = heap_alloc(net->heap, sizeof(*c));
        *c = (struct line_charge){.account = account_ref(user), .at = loop_now(net->loop)};
        list_add(charges, &c->link);
        check_later(net);
    }
    c->lines++;
    c->end = io_log_progress(net->io).added;
    account_charge(c->account, ACCOUNT_LOG_LINES, 1);
}

/* Stops counting the lines that the log has written, up to the position `written`. */
static void release_lines(struct net *net, uint64_t written)
{
    struct line_charge *c;

    while ((c = list_first(&net->audit.charges, struct line_charge, link)) && c->end <= written) {
        account_charge(c->account, ACCOUNT_LOG_LINES, -c->lines);
        account_unref(c->account);
        list_remove(&c->link);
        heap_free(net->heap, c);
    }
}

/* Returns true if the user may add lines. A super user is bound by the limit for one user, but not by the
 * node's limit. */
static bool has_room(const struct net *net, struct account *user)
{
    const struct node *node = net->shared->node;
    const struct growth g = {.bytes = 1, .user = account_growth_user(user, ACCOUNT_LOG_LINES)};
    const size_t max = NODE_LINES_MIN + (size_t)io_memory_max(node->io) / MEMORY_PER_LINE;

    if (g.user.bytes >= AUDIT_USER_LINES_MAX)
        return false;
    return g.user.rank == USER_SUPER || growth_fits(g, accounts_used(node->accounts, ACCOUNT_LOG_LINES), max);
}

bool audit_backlog_admits(struct net *net, struct account *user, const struct addr *peer)
{
    release_lines(net, io_log_progress(net->io).written);
    if (has_room(net, user))
        return true;
    TRACE_CLIENT(net, peer, audit_behind);
    return false;
}

/* ---- Requests ---- */

bool request_may_change(const struct request *r)
{
    struct net_request *q = container_of(r, struct net_request, r);

    if (q->may_change || !r->net->node->authorizer)
        return true;
    q->may_change = audit_backlog_admits(q->net, request_account(r), r->peer);
    return q->may_change;
}

static void on_waiting_conn_closed(struct request *r)
{
    list_remove(&container_of(r, struct net_request, r)->turn);
    request_abort(r);
}

void audit_backlog_wait(struct request *r, void (*on_admitted)(struct request *r))
{
    struct net_request *q = container_of(r, struct net_request, r);

    request_pause_connection(r);
    q->on_admitted = on_admitted;
    r->on_close = on_waiting_conn_closed;
    list_add(&q->net->audit.waiting, &q->turn);
    check_later(q->net);
}

static void end_wait(struct net_request *q)
{
    list_remove(&q->turn);
    q->r.on_close = NULL;
    request_continue(&q->r, q->on_admitted);
}

/* The log doesn't report its progress, so a timer looks at it, and continues the requests whose users have
 * room again. */
static void on_check_due(struct timer *timer)
{
    struct net *net = container_of(timer, struct net, audit.check);

    release_lines(net, io_log_progress(net->io).written);
    list_each_safe (it, &net->audit.waiting) {
        struct net_request *q = container_of(it, struct net_request, turn);

        q->may_change = has_room(net, request_account(&q->r));
        if (q->may_change)
            end_wait(q);
    }
    if (!list_empty(&net->audit.charges) || !list_empty(&net->audit.waiting))
        check_later(net);
}

/* ---- Start and end ---- */

void audit_backlog_init(struct audit_backlog *b)
{
    list_init(&b->charges);
    list_init(&b->waiting);
    list_init(&b->check.link);
    b->check.fire = on_check_due;
}

void audit_backlog_stop(struct audit_backlog *b)
{
    ASSERT(list_empty(&b->waiting));
    timer_stop(&b->check);
    release_lines(container_of(b, struct net, audit), UINT64_MAX);
}
