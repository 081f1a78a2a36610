#include "broker/monitor/own_findings.h"
#include "broker/monitor/page_view.h"
#include "cluster/diagnosis.h"

/* One kind of finding may be the effect of several causes, but Prometheus refuses a series that repeats. */
static void add_once(struct arena *a, struct own_findings *all, struct own_finding f)
{
    each (known, *all)
        if (known->id == f.id && slice_eq(known->topic, f.topic) && slice_eq(known->group, f.group))
            return;
    *vector_add(a, all) = f;
}

static void add_problems(struct arena *a, struct own_findings *all, const struct diagnosis *d)
{
    each (f, *d) {
        if (f->level == VERDICT_OK)
            continue;
        each_value (topic, f->topics)
            add_once(a, all, (struct own_finding){.id = f->id, .topic = topic});
        each_value (group, f->groups)
            add_once(a, all, (struct own_finding){.id = f->id, .group = group});
        if (f->topics.n + f->groups.n == 0)
            add_once(a, all, (struct own_finding){.id = f->id});
        add_problems(a, all, &f->effects);
    }
}

struct own_findings own_findings_find(struct arena *a, const struct numbers *n,
                                      const struct NodeStatusResponse *report)
{
    struct own_findings all = {0};
    VECTOR(struct node_response) nodes = {0};

    if (!n->image)
        return all;
    /* Prometheus asks each node, so the other brokers count as having nothing to report. */
    const struct NodeStatusResponse *nothing = arena_alloc(a, sizeof(*nothing));
    struct image_brokers brokers = image_brokers_all(n->image);

    *vector_add(a, &nodes) = (struct node_response){.node = n->node_id, .status = report};
    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        if (b->reg.id != n->node_id)
            *vector_add(a, &nodes) = (struct node_response){.node = b->reg.id, .status = nothing};
    const struct view v = page_view(a, n, nodes.v, nodes.n);
    const struct diagnosis d = diagnose(a, &v, "");

    add_problems(a, &all, &d);
    return all;
}
