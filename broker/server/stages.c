/* Runs the stages of the start (start.c) and of the stop (stop.c), one after the other. A stop that is asked
 * for during the start begins when the current stage has ended. */
#include "broker/server/server_internal.h"

static void run_on_control(struct msg *call)
{
    struct server *s = call_arg(call);

    if (s->phase == STOPPING && s->stages != STOP_STAGES) /* a stop has overtaken this stage of the start */
        loop_return(call);
    else
        s->stage->control(s, call);
}

static void run_on_acceptor(struct msg *call)
{
    struct server *s = call_arg(call);

    s->stage->acceptor(s, call);
}

static void run_on_registry(struct msg *call)
{
    struct server *s = call_arg(call);

    s->stage->registry(s, call);
}

static void run_on_net(struct msg *call)
{
    struct net_loop *l = call_arg(call);

    server_of(l->node)->stage->each_net(l, call);
}

static void run_on_serving(struct msg *call)
{
    struct serving_loop *serving = call_arg(call);

    server_of(serving->node)->stage->each_serving(serving, call);
}

static void on_stage_ended(struct msg *call);

/* A stage does nothing on loops that don't exist: the node may be no broker, or may stop before it has
 * started them. */
static void stage_run(struct server *s, const struct stage *stage)
{
    const struct node *n = &s->node;
    struct call_group *g =
        call_group_new(n->heap, s->control_loop, call_begin(s->control_loop, &s->stage_call, on_stage_ended));

    s->stage = stage;
    if (stage->control)
        loop_post(s->control_loop, call_group_add(g, s), run_on_control);
    if (stage->acceptor && n->n_net > 0)
        loop_post(n->net[ACCEPTOR_LOOP]->loop, call_group_add(g, s), run_on_acceptor);
    if (stage->registry && n->registry_port)
        loop_post(n->net[FIRST_SERVING_LOOP]->loop, call_group_add(g, s), run_on_registry);
    for (int i = 0; stage->each_net && i < n->n_net; i++)
        loop_post(n->net[i]->loop, call_group_add(g, n->net[i]), run_on_net);
    for (int i = 0; stage->each_serving && n->serving && i < n->serving->n; i++)
        loop_post(n->serving->v[i]->loop, call_group_add(g, n->serving->v[i]), run_on_serving);
    call_group_close(g);
}

static bool is_end_of_table(const struct stage *stage)
{
    return !stage->control && !stage->acceptor && !stage->registry && !stage->each_net &&
           !stage->each_serving;
}

/* Runs the next stage, or turns from the start to the stop. After the last stage of the stop, frees the
 * node. */
static void on_stage_ended(struct msg *call)
{
    struct server *s = container_of(call, struct server, stage_call);
    const struct stage *next = s->stage + 1;

    if (s->start_err && s->phase != STOPPING)
        server_fail(s, s->start_err, s->start_why, NULL);
    if (s->phase == STOPPING && s->stages != STOP_STAGES)
        stages_run(s, STOP_STAGES);
    else if (!is_end_of_table(next))
        stage_run(s, next);
    else if (s->stages == STOP_STAGES)
        server_free(s);
    else
        s->stage = NULL;
}

void stages_run(struct server *s, const struct stage *stages)
{
    s->stages = stages;
    stage_run(s, stages);
}

void stage_resume(struct server *s)
{
    struct msg *call = s->waiting_stage;

    s->waiting_stage = NULL;
    timer_stop(&s->reminder);
    if (call)
        loop_return(call);
}
