#include "quorum/recover.h"
#include "base/check.h"
#include "metadata/election/witnesses.h"
#include "metadata/image_check.h"
#include "quorum/opening.h"
#include "quorum/stamp.h"
#include "quorum/takeover_log.h"

enum {
    BATCH_RECORDS = 100,
    LOST_CHANGES_MIN = 100000,
    LOST_CHANGES_MAX = 100000000,
    PRODUCER_IDS_PER_CHANGE = 1000000
};

/* Reads every batch, as a start does. */
static enum err inspect_metadata_log(struct quorum_files *d, struct opened *o, struct recovery *out)
{
    static const struct voters no_voters;

    if (opening_read(d, &no_voters, o))
        return d->err;
    if (log_end(d->log) == 0)
        return quorum_files_record_error(d, E_NOENT, "looking for the metadata log");
    *out = (struct recovery){.voters = d->voters,
                             .log_start = o->log_start,
                             .end = log_end(d->log),
                             .epoch = o->epoch,
                             .committed = d->newest.offset};
    if (out->epoch > RECOVER_EPOCH_MAX)
        return quorum_files_record_error(d, E_UNKNOWN_LEADER_EPOCH, "choosing a new epoch");
    out->votes = voters_index_by_directory(&d->voters, d->settings->node_id, &d->settings->directory_id) >= 0;
    out->alone = out->votes && voters_count_voting(&d->voters) == 1 && d->voters.n == 1;
    return E_OK;
}

/* ---- rule 4: leader epochs, partition epochs and producer ids ---- */

/* The records of the next batch. */
struct appender {
    struct quorum_files *files;
    int32_t epoch;
    struct bytes values;
    size_t ends[BATCH_RECORDS];
    int n;
};

static void append_batch(struct appender *x)
{
    struct quorum_files *d = x->files;
    const struct batch_place at = {log_end(d->log), x->epoch, io_wall_ms(d->io)};
    struct bytes batch;
    struct arena a;

    bytes_init(&batch, io_heap(d->io));
    arena_init(&a, io_heap(d->io), SIZE_MAX);
    batches_write_data(&at, bytes_slice(&x->values), x->ends, x->n, &a, &batch);
    stamp_log_batches(bytes_slice(&batch), d->settings->cluster_id);
    (void)!quorum_files_record_error(d, quorum_files_append(d, bytes_slice(&batch)), "raising the epochs");
    arena_drop(&a);
    bytes_drop(&batch);
    x->values.len = x->n = 0;
}

static void add_record(struct appender *x, const struct meta_record *r)
{
    if (x->n == BATCH_RECORDS)
        append_batch(x);
    record_encode(r, &x->values);
    x->ends[x->n++] = x->values.len;
}

/* Returns how far to raise the epochs: more than a partition can have changed since the log's last append.
 * The age of that append is added in seconds, so a second recovery from the same backup gives higher epochs
 * than the first. */
static int32_t count_lost_changes(int64_t last_append_ms, int64_t now_ms)
{
    int64_t age_s = last_append_ms > 0 && last_append_ms < now_ms ? (now_ms - last_append_ms) / 1000 : 0;

    return age_s < LOST_CHANGES_MAX ? LOST_CHANGES_MIN + (int32_t)age_s : LOST_CHANGES_MAX;
}

static int32_t raised_epoch(int32_t epoch, int32_t by)
{
    return epoch < PARTITION_EPOCH_MAX - by ? epoch + by : PARTITION_EPOCH_MAX;
}

/* A transaction that is still open is aborted first. Otherwise the next leader would abort these records with
 * it. */
static void append_raised_numbers(struct quorum_files *d, struct image *newest, int32_t epoch,
                                  struct ids lost)
{
    const struct image *image = image_settled(newest);
    const int32_t changes = count_lost_changes(newest->append_ms, io_wall_ms(d->io));
    const int64_t ids = (int64_t)changes * PRODUCER_IDS_PER_CHANGE;
    struct image_records walk = image_records(image);
    struct appender x = {.files = d, .epoch = epoch};
    struct meta_record r = {.type = RECORD_ABORT_TRANSACTION,
                            .abort_transaction.reason = SLICE("the quorum was recovered")};
    struct arena lists;

    arena_init(&lists, io_heap(d->io), SIZE_MAX);
    bytes_init(&x.values, io_heap(d->io));
    if (newest->before)
        add_record(&x, &r);
    while (image_records_next(&walk, &r)) {
        if (r.type != RECORD_PARTITION)
            continue;
        arena_reset(&lists);
        witnesses_give_up(&lists, &r.partition, lost);
        r.partition.leader_epoch = raised_epoch(r.partition.leader_epoch, changes);
        r.partition.unclean_epoch = r.partition.leader_epoch; /* the ISR may be an old one, too */
        r.partition.partition_epoch = raised_epoch(r.partition.partition_epoch, changes);
        add_record(&x, &r);
    }
    r = (struct meta_record){.type = RECORD_PRODUCER_IDS,
                             .producer_ids = {.broker_id = -1, .broker_epoch = -1}};
    r.producer_ids.next_producer_id =
        image->next_producer_id < INT64_MAX - ids ? image->next_producer_id + ids : INT64_MAX;
    add_record(&x, &r);
    append_batch(&x);
    bytes_drop(&x.values);
    arena_drop(&lists);
}

/* Returns a draft with all entries. An error is in d->err. */
static struct image *replay_log(struct quorum_files *d, const struct opened *o)
{
    struct image *draft = o->image ? image_draft(o->image, &d->free_list) : image_new(&d->free_list);
    char why[REFUSAL_TEXT_MAX];
    struct arena a;

    arena_init(&a, io_heap(d->io), SIZE_MAX);
    for (int i = 0; i < o->disk.log.n && !d->err; i++, arena_reset(&a))
        (void)!quorum_files_record_error(
            d, image_replay_batch(draft, &d->free_list, o->disk.log.v[i].batch, &a, why), why);
    arena_drop(&a);
    return draft;
}

static void skip_lost_numbers(struct quorum_files *d, const struct opened *o, int32_t epoch,
                              const struct voters *before)
{
    struct image *draft = replay_log(d, o);
    int32_t lost[sizeof(before->v) / sizeof(before->v[0])];
    int n_lost = 0;

    for (int i = 0; i < before->n; i++)
        if (before->v[i].node != d->settings->node_id)
            lost[n_lost++] = before->v[i].node;
    if (!d->err)
        append_raised_numbers(d, draft, epoch, (struct ids){lost, n_lost});
    image_unref(draft, &d->free_list);
    (void)!quorum_files_sync(d);
}

/* ---- the new quorum ---- */

static struct voters single_voter_configuration(const struct quorum_files *d)
{
    struct voters v = {.n = 1, .kraft_version = 1};
    int before = voters_index_by_node(&d->voters, d->settings->node_id);
    struct uuid random;
    int32_t server;

    do {
        io_random(d->io, random.b, sizeof(random.b));
        server = voter_added_server_id(&random);
    } while (voters_index_by_server(&d->voters, server) >= 0);
    v.v[0] = (struct voter){
        .server_id = server, .node = d->settings->node_id, .directory_id = d->settings->directory_id};
    if (before >= 0)
        v.v[0].endpoint = d->voters.v[before].endpoint;
    return v;
}

/* Rule 6. `voters` is the first entry that was appended. */
static void write_snapshot(struct quorum_files *d, struct opened *o, struct voters voters, bool hides_log)
{
    struct image *image;
    bool more = true;

    if (quorum_files_read_entries(d, o->epoch, &o->disk.log))
        return;
    if (hides_log && quorum_files_record_error(d, stored_batches_remove(&d->stored, d->path),
                                               "removing " STORED_BATCHES_FILE))
        return;
    voters.configuration_index = (int64_t)o->last + 1;
    voters.index = (int64_t)entries_next(&o->disk.log) - 1;
    image = replay_log(d, o);
    image_seal(image);
    while (more)
        (void)!quorum_files_snapshot_step(d, (struct snapshot_id){log_end(d->log), image->epoch}, image,
                                          &voters, &more);
    image_unref(image, &d->free_list);
}

/* An error is in d->err. */
static void rewrite(struct quorum_files *d, struct opened *o, struct recovery *out)
{
    const struct voters v = single_voter_configuration(d);
    struct quorum_state now = o->state;

    now.voted_id = -1;
    now.removed_index = 0;
    now.epoch = out->epoch += RECOVER_EPOCHS;
    if (!quorum_files_write_state(d, &now) && !out->alone)
        (void)!quorum_files_record_error(d, quorum_files_append_voters(d, &v, now.epoch, io_wall_ms(d->io)),
                                         "writing the configuration");
    if (!d->err)
        skip_lost_numbers(d, o, now.epoch, &out->voters);
    if (!d->err && !out->alone)
        write_snapshot(d, o, v, out->has_wrong_stamps);
}

/* Rule 5. Without `confirmed` it only inspects. */
static enum err end_takeover_alone(struct io *io, const struct quorum_settings *s, bool confirmed,
                                   struct recovery *out)
{
    struct takeover_log l;
    enum err err = takeover_log_open(&l, io, s);

    if (!err) {
        *out = (struct recovery){.voters = l.voters,
                                 .log_start = log_start(l.files.log),
                                 .end = takeover_log_end(&l).offset,
                                 .epoch = l.epoch,
                                 .committed = l.files.newest.offset,
                                 .votes =
                                     voters_index_by_directory(&l.voters, s->node_id, &s->directory_id) >= 0};
        if (out->end == 0 || l.voters.n == 0)
            err = E_NOENT;
        else if (l.epoch > RECOVER_EPOCH_MAX)
            err = E_UNKNOWN_LEADER_EPOCH;
    }
    if (!err && confirmed && !takeover_log_store_epoch(&l, l.epoch + 2 * RECOVER_EPOCHS) &&
        !takeover_log_begin_epoch(&l) && !(err = takeover_log_write_snapshot(&l)))
        err = takeover_log_finish(&l);
    (void)!quorum_files_record_error(&l.files, err, "ending the takeover from Kafka");
    err = takeover_log_close(&l);
    memcpy(out->what, l.files.what, sizeof(out->what));
    return err;
}

static enum err inspect_and_rewrite(struct io *io, const struct quorum_settings *settings, int gives_up,
                                    bool has_wrong_stamps, struct recovery *out)
{
    struct quorum_files d;
    struct opened o;
    enum err err;

    *out = (struct recovery){0};
    quorum_files_init(&d, io, settings);
    if (!kafka_state_owner(io, d.path, &d.kafka_state) && d.kafka_state == KAFKA_STATE_TAKEOVER &&
        ((err = end_takeover_alone(io, settings, gives_up & RECOVER_VOTERS, out)) ||
         !(gives_up & RECOVER_VOTERS))) {
        (void)!quorum_files_close(&d); /* nothing was opened */
        return err;
    }
    d.gives_up = gives_up & RECOVER_END;
    err = inspect_metadata_log(&d, &o, out);
    out->reached = d.least;
    out->lacked = d.lacks;
    out->has_wrong_stamps = has_wrong_stamps;
    out->alone &= !has_wrong_stamps; /* it needs the snapshot */
    if (!err && out->alone && !gives_up)
        (void)!quorum_files_record_error(&d, E_INVALID_REQUEST, "looking for other voters");
    else if (!err && (gives_up & RECOVER_VOTERS || d.lacks || out->alone))
        rewrite(&d, &o, out);
    opened_drop(&o, &d.free_list);
    free_list_drain(&d.free_list);
    err = quorum_files_close(&d);
    memcpy(out->what, d.what, sizeof(out->what));
    return err;
}

enum err recover(struct io *io, const struct quorum_settings *settings, int gives_up, struct recovery *out)
{
    const enum err err = inspect_and_rewrite(io, settings, gives_up, false, out);
    struct quorum_settings any_cluster = *settings;

    if (err != E_INCONSISTENT_CLUSTER_ID)
        return err;
    any_cluster.cluster_id = NULL; /* rule 8 */
    return inspect_and_rewrite(io, &any_cluster, gives_up, true, out);
}
