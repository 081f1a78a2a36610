#include "newest_metadata.h"
#include "replica_files.h"
#include "tests/sim/scenario.h"

enum { VOTERS = 3 };
static const struct partition_name metadata_log = {.topic = "__cluster_metadata"};

/* A power cut or damage may have left a gap. The log ends there. */
static struct replica_files read_log(struct sim *s, struct arena *a, int node)
{
    struct replica_files r = replica_files_read(s, a, node, &metadata_log);
    int n = 0;

    for (r.end = 0; n < r.batches.n && r.batches.v[n].view.base_offset == r.end; n++)
        r.end = r.batches.v[n].view.last_offset + 1;
    r.batches.n = n;
    return r;
}

static int32_t last_epoch(const struct replica_files *r)
{
    return r->batches.n > 0 ? r->batches.v[r->batches.n - 1].view.leader_epoch : -1;
}

static bool is_newer(const struct replica_files *a, const struct replica_files *b)
{
    return last_epoch(a) != last_epoch(b) ? last_epoch(a) > last_epoch(b) : a->end > b->end;
}

struct newest_metadata newest_metadata_read(struct sim *s)
{
    struct replica_files logs[VOTERS], *newest = logs;
    struct newest_metadata m = {0};
    struct arena a;

    model_init(&m.model, heap_new(true));
    m.model.reuses_names = true;
    arena_init(&a, m.model.heap, SIZE_MAX);
    for (int i = 0; i < VOTERS; i++) {
        logs[i] = read_log(s, &a, i + 1);
        if (is_newer(&logs[i], newest))
            newest = &logs[i];
    }
    for (int i = 0; i < newest->batches.n; i++) {
        const struct batch_view *v = &newest->batches.v[i].view;
        struct batch_content content;
        size_t used;

        SIM_CHECK(batches_read(slice_of(v->p, v->len), &a, &content, &used) == E_OK,
                  "node %d: the metadata at %lld can't be decoded", newest->node, (long long)v->base_offset);
        model_batch(&m.model, &content);
    }
    arena_drop(&a);
    return m;
}

void newest_metadata_drop(struct newest_metadata *m)
{
    heap_drop(m->model.heap);
}

const struct model_part *newest_partition(const struct newest_metadata *m, const char *topic, int32_t index)
{
    const struct model_topic *t = model_topic(&m->model, topic);

    return t && index < t->n_parts ? &t->part[index][t->n_part[index] - 1] : NULL;
}
