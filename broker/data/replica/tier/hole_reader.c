#include "broker/data/replica/tier/hole_reader.h"
#include "broker/data/replica/partitions_internal.h"

enum { FETCH_BYTES = 256 << 10 };

static void fetch_from_next(struct hole_reader *c);
static void on_fetched(struct replica_reader *r);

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

/* Asks the first replica in the list, unless the fetch has brought batches or must give up. */
static void fetch_from_next(struct hole_reader *c)
{
    const struct partition *p = partition_find_loaded(c->ps, &c->id);
    const bool has_fetched = c->fetched->len > 0;
    const bool must_give_up = !p || c->is_stopped || c->n_failed == c->n_replicas;

    c->is_deleted_everywhere = c->n_excused == c->n_replicas;
    if (has_fetched || must_give_up)
        c->done(c, has_fetched);
    else
        replica_reader_send(&c->reader, p,
                            (struct replica_query){
                                .broker = c->replicas[0], .offset = c->left.first, .max_bytes = FETCH_BYTES},
                            on_fetched);
}

/* Takes the intact batches at the start of `batches`, as long as they continue the wanted offsets without a
 * gap. */
static void take_batches(struct hole_reader *c, struct slice batches)
{
    struct batch_view v;

    while (c->fetched_end < c->left.end && batches.len > 0 && batch_next(&batches, &v) == E_OK) {
        const bool has_next_offset = v.base_offset <= c->fetched_end && c->fetched_end <= v.last_offset;

        if (!batch_crc_ok(&v) || !has_next_offset)
            return;
        bytes_add(c->fetched, v.p, v.len);
        c->fetched_end = v.last_offset + 1;
    }
}

/* Moves the replica that has just failed to the end of the list, where it also stays for later fetches. */
static void skip_replica(struct hole_reader *c)
{
    const int32_t first = c->replicas[0];

    memmove(c->replicas, c->replicas + 1, (size_t)(c->n_replicas - 1) * sizeof(first));
    c->replicas[c->n_replicas - 1] = first;
    c->n_failed++;
}

static void on_fetched(struct replica_reader *r)
{
    struct hole_reader *c = container_of(r, struct hole_reader, reader);

    if (r->facts.agrees && replica_is_verified(&r->facts) && !r->facts.is_damaged)
        take_batches(c, r->piece.batches);
    if (r->facts.start > c->left.first) /* that replica has deleted the offset too */
        c->n_excused++;
    if (c->fetched->len == 0)
        skip_replica(c);
    replica_reader_release(r);
    fetch_from_next(c);
}

void hole_reader_reset(struct hole_reader *c, const struct partition *p)
{
    int n_in_sync = 0;
    int last = p->rep.n;

    c->id = p->id;
    c->n_replicas = p->rep.n;
    /* Members of the ISR fill the list from its start, and the other replicas from its end. */
    for (const struct replica *f = p->rep.followers; f < p->rep.followers + p->rep.n; f++) {
        if (f->in_isr)
            c->replicas[n_in_sync++] = f->id;
        else
            c->replicas[--last] = f->id;
    }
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
