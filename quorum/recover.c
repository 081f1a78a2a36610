#include "quorum/recover.h"
#include "base/check.h"
#include "base/whole_file.h"
#include "metadata/election/witnesses.h"
#include "metadata/image_check.h"
#include "quorum/opening.h"
#include "quorum/stamp.h"
#include "quorum/takeover_log.h"

enum {
    BATCH_RECORDS = 100, /* the most records in one appended batch */
    /* How often one partition is assumed to have changed in the lost part of the metadata, at least and at
     * most. */
    LOST_CHANGES_MIN = 100000,
    LOST_CHANGES_MAX = 100000000,
    PRODUCER_IDS_PER_CHANGE = 1000000 /* the producer ids are raised this many times as far as the epochs */
};

/* Reads every batch, as a start does, and describes the log and its voters in `out`. */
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

/* Collects records, and appends them to the log in batches. */
struct appender {
    struct quorum_files *files;
    int32_t epoch;
    struct bytes values;        /* the encoded records of the next batch */
    size_t ends[BATCH_RECORDS]; /* where each of those records ends in `values` */
    int n;
};

static void append_batch(struct appender *appender)
{
    struct quorum_files *d = appender->files;
    const struct batch_place at = {log_end(d->log), appender->epoch, io_wall_ms(d->io)};
    struct bytes batch;
    struct arena a;

    bytes_init(&batch, io_heap(d->io));
    arena_init(&a, io_heap(d->io), SIZE_MAX);
    batches_write_data(&at, bytes_slice(&appender->values), appender->ends, appender->n, &a, &batch);
    stamp_log_batches(bytes_slice(&batch), d->settings->cluster_id);
    (void)quorum_files_record_error(d, quorum_files_append(d, bytes_slice(&batch)), "raising the epochs");
    arena_drop(&a);
    bytes_drop(&batch);
    appender->values.len = appender->n = 0;
}

static void add_record(struct appender *appender, const struct meta_record *r)
{
    if (appender->n == BATCH_RECORDS)
        append_batch(appender);
    record_encode(r, &appender->values);
    appender->ends[appender->n++] = appender->values.len;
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

/* Appends a record for each partition of `newest` with raised epochs, and a record that raises the next
 * producer id (rule 4). The partitions also give up the replicas on the `lost` nodes (rule 7). A transaction
 * that is still open is aborted first. Otherwise the next leader would abort these records with that
 * transaction. */
static void append_raised_numbers(struct quorum_files *d, struct image *newest, int32_t epoch,
                                  struct ids lost)
{
    const struct image *image = image_settled(newest);
    const int32_t changes = count_lost_changes(newest->append_ms, io_wall_ms(d->io));
    const int64_t ids = (int64_t)changes * PRODUCER_IDS_PER_CHANGE;
    struct image_records walk = image_records(image);
    struct appender appender = {.files = d, .epoch = epoch};
    struct meta_record r = {.type = RECORD_ABORT_TRANSACTION,
                            .abort_transaction.reason = SLICE("the quorum was recovered")};
    struct arena lists;

    arena_init(&lists, io_heap(d->io), SIZE_MAX);
    bytes_init(&appender.values, io_heap(d->io));
    if (newest->before) /* a transaction is open */
        add_record(&appender, &r);
    while (image_records_next(&walk, &r)) {
        if (r.type != RECORD_PARTITION)
            continue;
        arena_reset(&lists);
        witnesses_give_up(&lists, &r.partition, lost);
        r.partition.leader_epoch = raised_epoch(r.partition.leader_epoch, changes);
        r.partition.unclean_epoch = r.partition.leader_epoch; /* the ISR may be an old one, too */
        r.partition.partition_epoch = raised_epoch(r.partition.partition_epoch, changes);
        add_record(&appender, &r);
    }
    r = (struct meta_record){.type = RECORD_PRODUCER_IDS,
                             .producer_ids = {.broker_id = -1, .broker_epoch = -1}};
    r.producer_ids.next_producer_id =
        image->next_producer_id < INT64_MAX - ids ? image->next_producer_id + ids : INT64_MAX;
    add_record(&appender, &r);
    append_batch(&appender);
    bytes_drop(&appender.values);
    arena_drop(&lists);
}

/* Returns an unsealed image with the snapshot and all entries, which the caller owns. An error is in
 * d->err. */
static struct image *replay_log(struct quorum_files *d, const struct opened *o)
{
    struct image *draft;
    char why[REFUSAL_TEXT_MAX];
    struct arena a;

    if (o->image)
        draft = image_draft(o->image, &d->free_list);
    else
        draft = image_new(&d->free_list);
    arena_init(&a, io_heap(d->io), SIZE_MAX);
    each (entry, o->disk.log) {
        if (d->err)
            break;
        (void)quorum_files_record_error(d, image_replay_batch(draft, &d->free_list, entry->batch, &a, why),
                                        why);
        arena_reset(&a);
    }
    arena_drop(&a);
    return draft;
}

/* Carries out rules 4 and 7, and syncs the log. All voters in `before`, except this node, count as lost. An
 * error is in d->err. */
static void skip_lost_numbers(struct quorum_files *d, const struct opened *o, int32_t epoch,
                              const struct voters *before)
{
    struct image *draft = replay_log(d, o);
    int32_t lost[VOTERS_MAX];
    int n_lost = 0;

    each (voter, *before)
        if (voter->node != d->settings->node_id)
            lost[n_lost++] = voter->node;
    if (!d->err)
        append_raised_numbers(d, draft, epoch, (struct ids){lost, n_lost});
    image_unref(draft, &d->free_list);
    (void)quorum_files_sync(d);
}

/* ---- the new quorum ---- */

#define NOTE_FILE "weir-quorum-recovered"

/* Returns the configuration in which this node is the only voter, with a server id that no old voter has
 * (rule 2). */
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

/* Writes a snapshot of the whole log, with the batches that the recovery has appended (rule 6). `voters` is
 * the configuration in the first of those batches. With `hides_log`, no node may read the log before the
 * snapshot any more (rule 8). An error is in d->err. */
static void write_snapshot(struct quorum_files *d, struct opened *o, struct voters voters, bool hides_log)
{
    bool more = true;

    if (quorum_files_read_entries(d, o->epoch, &o->disk.log))
        return;
    if (hides_log && quorum_files_record_error(d, stored_batches_remove(&d->stored, d->path),
                                               "removing " STORED_BATCHES_FILE))
        return;
    voters.configuration_index = (int64_t)o->last + 1;
    voters.index = (int64_t)entries_next(&o->disk.log) - 1;
    struct image *image = replay_log(d, o);

    image_seal(image);
    while (more)
        (void)quorum_files_snapshot_step(d, (struct snapshot_id){log_end(d->log), image->epoch}, image,
                                         &voters, &more);
    image_unref(image, &d->free_list);
}

/* Does the step "rewrite" of recover.h. A node that was the only voter already keeps its configuration, and
 * needs no snapshot. An error is in d->err. */
static void rewrite(struct quorum_files *d, struct opened *o, struct recovery *out)
{
    const struct voters v = single_voter_configuration(d);
    struct quorum_state now = o->state;

    /* The note only causes a warning, so its failure must not stop a recovery. */
    (void)whole_file_replace(d->io, d->settings->dir, NOTE_FILE, SLICE(""));
    now.voted_id = -1;
    now.removed_index = 0;
    out->epoch += RECOVER_EPOCHS;
    now.epoch = out->epoch;
    if (!quorum_files_write_state(d, &now) && !out->alone)
        (void)quorum_files_record_error(d, quorum_files_append_voters(d, &v, now.epoch, io_wall_ms(d->io)),
                                        "writing the configuration");
    if (!d->err)
        skip_lost_numbers(d, o, now.epoch, &out->voters);
    if (!d->err && !out->alone)
        write_snapshot(d, o, v, out->has_wrong_stamps);
}

/* Ends a takeover from Kafka without the other voters: this node makes itself the leader of an epoch that
 * those voters can't have reached, and writes the snapshot. */
static enum err lead_and_finish_takeover(struct takeover_log *l)
{
    enum err err = takeover_log_store_epoch(l, l->epoch + 2 * RECOVER_EPOCHS);

    if (!err)
        err = takeover_log_begin_epoch(l);
    if (!err)
        err = takeover_log_write_snapshot(l);
    if (!err)
        err = takeover_log_finish(l);
    return err;
}

/* Describes a log that is being taken over from Kafka in `out`. If the operator has `confirmed` that the
 * other voters are lost, also completes that takeover (rule 5). */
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
    if (!err && confirmed)
        err = lead_and_finish_takeover(&l);
    (void)quorum_files_record_error(&l.files, err, "ending the takeover from Kafka");
    err = takeover_log_close(&l);
    memcpy(out->what, l.files.what, sizeof(out->what));
    return err;
}

/* Does the work of recover(). `has_wrong_stamps` is true in the second attempt, which ignores the stamps. */
static enum err inspect_and_rewrite(struct io *io, const struct quorum_settings *settings, int gives_up,
                                    bool has_wrong_stamps, struct recovery *out)
{
    const bool gives_up_voters = gives_up & RECOVER_VOTERS;
    struct quorum_files d;
    struct opened o;

    *out = (struct recovery){0};
    quorum_files_init(&d, io, settings);
    if (!kafka_state_owner(io, d.path, &d.kafka_state) && d.kafka_state == KAFKA_STATE_TAKEOVER) {
        const enum err takeover_err = end_takeover_alone(io, settings, gives_up_voters, out);

        if (takeover_err || !gives_up_voters) {
            (void)quorum_files_close(&d); /* nothing was opened */
            return takeover_err;
        }
    }
    d.gives_up = gives_up & RECOVER_END;
    enum err err = inspect_metadata_log(&d, &o, out);

    out->reached = d.least;
    out->lacked = d.lacks;
    out->has_wrong_stamps = has_wrong_stamps;
    out->alone &= !has_wrong_stamps; /* even the only voter then needs the snapshot of rule 8 */
    const bool has_nothing_to_recover = out->alone && !gives_up;
    const bool should_rewrite = gives_up_voters || d.lacks || out->alone;

    if (!err && has_nothing_to_recover)
        (void)quorum_files_record_error(&d, E_INVALID_REQUEST, "looking for other voters");
    else if (!err && should_rewrite)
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

bool quorum_take_recovery_note(struct io *io, const char *dir)
{
    char *path = path_join(io_heap(io), dir, NOTE_FILE);
    const bool was_there = path_remove(io, path) == E_OK;

    heap_free(io_heap(io), path);
    return was_there;
}
