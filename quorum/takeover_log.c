#include "quorum/takeover_log.h"
#include "base/check.h"
#include "base/text/text.h"
#include "log/sync.h"
#include "metadata/image_check.h"
#include "quorum/stamp.h"
#include <stdio.h>

/* ---- the voters ---- */

/* Returns the voters for a log that names none. Without kraft.version 1 in its log, Kafka takes the voters
 * from its settings, or from the file of the formatter. A node that joins has neither. */
static struct voters configured_voters(const struct quorum_settings *s)
{
    struct voters v = {.kraft_version = s->fixed ? 0 : 1};

    if (s->joins)
        return v;
    for (int i = 0; i < s->n_voters; i++)
        v.v[v.n++] = (struct voter){
            .node = s->voters[i], .directory_id = s->voter_directories[i], .endpoint = s->voter_endpoints[i]};
    return v;
}

/* Sets l->voters to the voters that Kafka would use after it has `found` this list in the snapshot or the
 * log. A voter that has no vote yet is left out, and each voter gets the server id of a first voter, because
 * Kafka knows no server ids. */
static void set_voters(struct takeover_log *l, const struct voters *found)
{
    const struct quorum_settings *s = l->files.settings;

    l->names_voters = found->kraft_version > 0 && found->n > 0;
    const struct voters next = l->names_voters ? *found : configured_voters(s);

    l->was_voter = voters_index_by_directory(&l->voters, s->node_id, &s->directory_id) >= 0;
    l->voters = (struct voters){.kraft_version = next.kraft_version, .is_partial = next.is_partial};
    each (v, next) {
        if (v->role != VOTER_VOTES)
            continue;
        l->voters.v[l->voters.n] = *v;
        l->voters.v[l->voters.n++].server_id = voter_initial_server_id(v->node);
    }
}

/* Fails if the fixed voters differ from those with which Kafka ran. With other voters, a minority of Kafka's
 * voters could take over, and lose what the majority has committed. */
static enum err check_configured_voters(struct takeover_log *l)
{
    const struct takeover_permission *p = &l->permission;
    char what[200] = "controller.quorum.voters must name the same nodes as under Kafka:";
    bool same = p->n_voters == l->voters.n;

    for (int i = 0; i < p->n_voters; i++) {
        same &= voters_index_by_node(&l->voters, p->voters[i]) >= 0;
        snprintf(what + strlen(what), sizeof(what) - strlen(what), "%s %d", i ? "," : "", p->voters[i]);
    }
    if (same || p->n_voters == 0 || l->names_voters)
        return E_OK;
    return quorum_files_record_error(&l->files, E_INCONSISTENT_VOTER_SET, what);
}

/* Gives each voter the endpoint of the listener between controllers. Kafka's log lists all listeners of a
 * voter, in any order, and weir reads only one. If that is another listener, the voter's registration has the
 * right endpoint. */
static void choose_endpoints(struct takeover_log *l)
{
    const char *listener = l->files.settings->listener;

    if (!listener)
        return;
    each (v, l->voters) {
        struct voter_endpoint registered = registered_voter_endpoint(l->draft, v->node, listener);

        if (v->endpoint.port > 0 && registered.port > 0 &&
            !slice_is_caseless(SLICE(v->endpoint.listener), listener))
            v->endpoint = registered;
    }
}

/* ---- reading ---- */

/* Applies the entries from position `from` of l->entries on to l->draft and l->voters. */
static enum err replay_entries(struct takeover_log *l, int from)
{
    struct quorum_files *d = &l->files;
    char why[REFUSAL_TEXT_MAX];
    struct voters voters;
    struct arena a;

    arena_init(&a, l->entries.heap, SIZE_MAX);
    for (int i = from; i < l->entries.n && !d->err; i++) {
        const struct entry *e = &l->entries.v[i];

        if (e->kind == ENTRY_VOTERS)
            voters = entry_voters(e, l->entries.heap);
        if (e->kind == ENTRY_VOTERS || entry_kafka_voters(e, l->entries.heap, &voters))
            set_voters(l, &voters);
        (void)quorum_files_record_error(d, image_replay_batch(l->draft, &d->free_list, e->batch, &a, why),
                                        why);
        arena_reset(&a);
    }
    arena_drop(&a);
    if (l->voters.is_partial)
        return quorum_files_record_error(
            d, E_INVALID_CONFIG, "the quorum has more than seven voters; start Kafka again and remove some");
    if (!d->err)
        choose_endpoints(l);
    return d->err;
}

enum err takeover_log_open(struct takeover_log *l, struct io *io, const struct quorum_settings *settings)
{
    static const struct voters no_voters;
    struct quorum_files *d = &l->files;
    struct quorum_state state;
    struct image *image;

    *l = (struct takeover_log){0};
    entries_init(&l->entries, io_heap(io));
    quorum_files_init(d, io, settings);
    d->takes_over = true;
    if (quorum_files_record_error(d, kafka_state_read(io, d->path, &l->epoch, &l->permission),
                                  "reading " KAFKA_STATE_FILE))
        return d->err;
    (void)quorum_files_load(d, &no_voters, &image, &state); /* an error is in d->err */
    if (image) {
        l->draft = image_draft(image, &d->free_list);
        image_unref(image, &d->free_list);
    } else {
        l->draft = image_new(&d->free_list);
    }
    entries_restart(&l->entries, 1, d->newest.offset); /* the indexes mean nothing in a takeover */
    if (d->err || quorum_files_read_entries(d, d->newest.epoch, &l->entries))
        return d->err;
    /* This directory may have voted in the latest epoch that any of its files has. */
    l->epoch = max(l->epoch, state.epoch);
    l->epoch = max(l->epoch, takeover_log_end(l).epoch);
    set_voters(l, &d->voters);
    if (replay_entries(l, 0))
        return d->err;
    return check_configured_voters(l);
}

enum err takeover_log_close(struct takeover_log *l)
{
    entries_drop(&l->entries);
    if (l->draft)
        image_unref(l->draft, &l->files.free_list);
    l->draft = NULL;
    free_list_drain(&l->files.free_list);
    return quorum_files_close(&l->files);
}

/* Reads everything anew from the files. That is the only way to take batches out of l->draft and
 * l->voters. */
static enum err reopen_log(struct takeover_log *l)
{
    if (takeover_log_close(l))
        return l->files.err;
    return takeover_log_open(l, l->files.io, l->files.settings);
}

struct snapshot_id takeover_log_epoch_end(const struct takeover_log *l, int32_t epoch)
{
    for (int i = l->entries.n - 1; i >= 0; i--)
        if (l->entries.v[i].epoch <= epoch)
            return (struct snapshot_id){l->entries.v[i].last_offset + 1, l->entries.v[i].epoch};
    return l->files.newest;
}

struct snapshot_id takeover_log_end(const struct takeover_log *l)
{
    return takeover_log_epoch_end(l, INT32_MAX);
}

/* ---- changes ---- */

enum err takeover_log_store_epoch(struct takeover_log *l, int32_t epoch)
{
    struct quorum_files *d = &l->files;

    ASSERT(epoch >= l->epoch);
    l->epoch = epoch;
    return quorum_files_record_error(d, kafka_state_permit(d->io, d->path, epoch, &l->permission),
                                     "writing " KAFKA_STATE_FILE);
}

enum err takeover_log_append(struct takeover_log *l, struct slice batches)
{
    struct quorum_files *d = &l->files;
    const int from = l->entries.n;

    if (!stamps_fit_log(batches, d->settings->cluster_id) ||
        entries_read(&l->entries, batches, takeover_log_end(l).epoch) != E_EOF ||
        takeover_log_end(l).epoch > l->epoch)
        return quorum_files_record_error(d, E_CORRUPT_MESSAGE, "reading the leader's batches");
    if (replay_entries(l, from) ||
        quorum_files_record_error(d, quorum_files_append(d, batches), "appending to the metadata log"))
        return d->err;
    return quorum_files_sync(d);
}

enum err takeover_log_begin_epoch(struct takeover_log *l)
{
    const struct meta_record abort = {.type = RECORD_ABORT_TRANSACTION,
                                      .abort_transaction.reason =
                                          SLICE("its controller doesn't lead any more")};
    struct batch_place at = {entries_end(&l->entries), l->epoch, io_wall_ms(l->files.io)};
    const int32_t node = l->files.settings->node_id;
    struct voters named = l->voters;
    struct bytes batches;
    struct bytes value;
    struct arena a;

    bytes_init(&batches, l->entries.heap);
    bytes_init(&value, l->entries.heap);
    arena_init(&a, l->entries.heap, SIZE_MAX);
    /* A node may lead although it has been removed. The barrier can name only a leader that is in the
     * list. */
    if (voters_index_by_node(&named, node) < 0 && named.n < VOTERS_MAX)
        named.v[named.n++] =
            (struct voter){.server_id = voter_initial_server_id(node), .node = node, .role = VOTER_SPARE};
    barrier_write_batch(&at, voter_initial_server_id(node), &named, &a, &batches);
    if (l->draft->before) {
        at.base_offset++;
        record_encode(&abort, &value);
        batches_write_data(&at, bytes_slice(&value), &value.len, 1, &a, &batches);
    }
    stamp_log_batches(bytes_slice(&batches), l->files.settings->cluster_id);
    const enum err err = takeover_log_append(l, bytes_slice(&batches));

    arena_drop(&a);
    bytes_drop(&value);
    bytes_drop(&batches);
    return err;
}

enum err takeover_log_truncate(struct takeover_log *l, int64_t offset)
{
    if (offset < l->files.newest.offset)
        return quorum_files_record_error(&l->files, E_OFFSET_OUT_OF_RANGE,
                                         "following a leader whose log contradicts this node's snapshot");
    if (quorum_files_truncate(&l->files, offset))
        return l->files.err;
    return reopen_log(l);
}

enum err takeover_log_install(struct takeover_log *l, struct snapshot_id id)
{
    if (quorum_files_install(&l->files, id))
        return l->files.err;
    return reopen_log(l);
}

enum err takeover_log_write_snapshot(struct takeover_log *l)
{
    struct quorum_files *d = &l->files;
    const struct snapshot_id id = takeover_log_end(l);
    struct metadata_snapshot_writer writer;
    enum err err = log_sync(&d->log, 1, LOG_SYNC_ALL);
    bool more = true;

    l->voters.index = l->voters.configuration_index = id.offset; /* rule 4 of takeover.h */
    image_seal(l->draft);
    metadata_snapshot_start(&writer, d->io, d->path, d->settings->cluster_id, id, l->draft, &l->voters);
    while (!err && more)
        err = metadata_snapshot_write_next(&writer, &more);
    metadata_snapshot_end(&writer);
    if (err == E_FULL) { /* the takeover goes on, and needs a draft that isn't sealed */
        if (reopen_log(l))
            return d->err;
        return E_FULL;
    }
    /* Reopening reads the snapshot back, before the log is deleted. */
    if (quorum_files_record_error(d, err, "writing a checkpoint") || reopen_log(l))
        return d->err;
    return quorum_files_restart_log(d);
}

enum err takeover_log_finish(struct takeover_log *l)
{
    struct quorum_files *d = &l->files;
    /* The vote for itself keeps this node from voting again in the epoch. */
    struct quorum_state state = {.epoch = l->epoch,
                                 .voted_id = voter_initial_server_id(d->settings->node_id)};
    int64_t oldest;

    if (l->entries.n > 0 || !voters_have_raft_place(&d->voters))
        return quorum_files_record_error(d, E_CORRUPT_MESSAGE,
                                         "looking for the snapshot that ends the takeover");
    /* A controller that isn't a voter counts as removed: it observes, and keeps its epoch. */
    if (voters_index_by_directory(&d->voters, d->settings->node_id, &d->settings->directory_id) < 0)
        state.removed_index = d->voters.configuration_index;
    /* Older snapshots are deleted, because no start can fall back on them: the log after them is gone. */
    if (quorum_files_record_error(d, metadata_snapshot_prune(d->io, d->path, 1, &oldest),
                                  "deleting old checkpoints") ||
        quorum_files_write_state(d, &state))
        return d->err;
    return quorum_files_record_error(d, kafka_state_write(d->io, d->path, l->epoch),
                                     "writing " KAFKA_STATE_FILE);
}
