#include "broker/data/replica/tier/hole_reader.h"
#include "broker/data/replica/partitions_internal.h"

enum { FETCH_BYTES = 256 << 10 };

static void fetch_from_next(struct hole_reader *c);

/* The replica that has failed goes last, also for later fetches. */
static void pass_over_replica(struct hole_reader *c)
{
    const int32_t first = c->replicas[0];

    memmove(c->replicas, c->replicas + 1, (size_t)(c->n_replicas - 1) * sizeof(first));
    c->replicas[c->n_replicas - 1] = first;
    c->n_failed++;
}

static void on_fetched(struct replica_reader *r)
{
    struct hole_reader *c = container_of(r, struct hole_reader, reader);
    struct slice rest = r->facts.agrees && replica_is_verified(&r->facts) && !r->facts.is_damaged
                            ? r->piece.batches
                            : SLICE_NULL;
    struct batch_view v;

    while (c->fetched_end < c->left.end && rest.len > 0 && !batch_next(&rest, &v) && batch_crc_ok(&v) &&
           v.base_offset <= c->fetched_end && c->fetched_end <= v.last_offset) {
        bytes_add(c->fetched, v.p, v.len);
        c->fetched_end = v.last_offset + 1;
    }
    c->n_excused += r->facts.start > c->left.first;
    if (c->fetched->len == 0)
        pass_over_replica(c);
    replica_reader_release(r);
    fetch_from_next(c);
}

static void fetch_from_next(struct hole_reader *c)
{
    const struct partition *p = partition_find_loaded(c->ps, &c->id);

    c->is_deleted_everywhere = c->n_excused == c->n_replicas;
    if (c->fetched->len > 0 || !p || c->is_stopped || c->n_failed == c->n_replicas)
        c->done(c, c->fetched->len > 0);
    else
        replica_reader_send(&c->reader, p,
                            (struct replica_query){
                                .broker = c->replicas[0], .offset = c->left.first, .max_bytes = FETCH_BYTES},
                            on_fetched);
}

void hole_reader_fetch(struct hole_reader *c, struct offset_range offsets, struct bytes *to,
                       void (*done)(struct hole_reader *c, bool has_fetched))
{
    c->left = offsets;
    c->fetched = to;
    c->fetched_end = offsets.first;
    c->n_failed = c->n_excused = 0;
    c->done = done;
    to->len = 0;
    fetch_from_next(c);
}

void hole_reader_reset(struct hole_reader *c, const struct partition *p)
{
    int n_in_sync = 0, last = p->rep.n;

    c->id = p->id;
    c->n_replicas = p->rep.n;
    for (int i = 0; i < p->rep.n; i++)
        c->replicas[p->rep.followers[i].in_isr ? n_in_sync++ : --last] = p->rep.followers[i].id;
}

void hole_reader_init(struct hole_reader *c, struct partitions *ps)
{
    c->ps = ps;
    replica_reader_init(&c->reader, ps);
}

void hole_reader_stop(struct hole_reader *c, struct msg *call)
{
    c->is_stopped = true;
    replica_reader_stop(&c->reader, call);
}
