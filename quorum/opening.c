#include "quorum/opening.h"
#include "base/check.h"
#include "base/trace.h"
#include "metadata/batches.h"
#include "quorum/stamp.h"

/* ---- reading ---- */

enum err opening_read(struct quorum_files *d, const struct voters *first, struct opened *o)
{
    const struct voters *v = &d->voters;
    struct entries *log = &o->disk.log;

    *o = (struct opened){0};
    entries_init(log, d->free_list.heap);
    if (quorum_files_load(d, first, &o->image, &o->state))
        return d->err;
    o->disk.snapshot = (struct core_snapshot){d->newest, *v};
    voters_log_restart(&o->disk.voters, v, (uint64_t)v->configuration_index);
    entries_restart(log, (uint64_t)v->index + 1, d->newest.offset);
    if (quorum_files_read_entries(d, d->newest.epoch, log))
        return d->err;
    for (int i = 0; i < log->n; i++) {
        if (log->v[i].kind == ENTRY_VOTERS) {
            struct voters voters = entry_voters(&log->v[i], log->heap);

            voters_log_add(&o->disk.voters, &voters, log->first + i);
        }
    }
    d->voters = o->disk.voters.now;
    o->last = entries_next(log) - 1;
    const int32_t log_epoch = log->n > 0 ? log->v[log->n - 1].epoch : d->newest.epoch;

    o->epoch = max(log_epoch, o->state.epoch);
    o->log_start = quorum_files_log_start(d);
    return E_OK;
}

/* Checks that the records of all entries can be decoded. A bad disk can put valid batches of another log
 * here. A voter must notice that before it stands for election: as the leader it would commit those batches,
 * and then no node could read the log. */
static enum err check_records(struct quorum_files *d, const struct entries *log)
{
    struct arena a;

    arena_init(&a, log->heap, SIZE_MAX);
    for (int i = 0; i < log->n && !d->err; i++) {
        struct batch_content content;
        size_t used;
        const enum err err = batches_read(log->v[i].batch, &a, &content, &used);

        arena_reset(&a);
        if (err)
            (void)quorum_files_record_error(
                d, err,
                arena_printf(&a, "reading the batch at offset %lld, which is damaged or from a newer version",
                             (long long)entries_offset(log, log->first + i)));
    }
    arena_drop(&a);
    return d->err;
}

void opened_drop(struct opened *o, struct free_list *g)
{
    entries_drop(&o->disk.log);
    if (o->image)
        image_unref(o->image, g);
    o->image = NULL;
}

/* ---- whether this node is a voter ---- */

/* Returns the index in `v` of the voter with this node's directory, or -1 if there is none. If the directory
 * of a fixed voter isn't recorded yet, the voter counts only if this disk began the log or has been a
 * voter's, because the disk may have been emptied since. */
static int find_own_voter(const struct quorum_settings *s, const struct quorum_state *state,
                          const struct voters *v)
{
    const int at = voters_index_by_directory(v, s->node_id, &s->directory_id);

    if (at < 0 || v->n <= 1 || !uuid_is_zero(v->v[at].directory_id))
        return at;
    const bool has_been_voter = state->epoch > 0 && state->removed_index == 0;
    /* Otherwise `weir format` has named this very directory as one of the first voters. */
    const bool may_be_new_disk = s->fixed || s->joins || v->kraft_version == 0;

    if (may_be_new_disk && !state->founder && !has_been_voter)
        return -1;
    return at;
}

/* A configuration from before this server's removal doesn't count. The configuration that has removed this
 * server does count: if it comes from a takeover, it may name this directory with another server id. */
bool opening_names_this_node(const struct quorum_settings *s, const struct quorum_state *state,
                             const struct voters_log *l)
{
    return !s->observes && find_own_voter(s, state, &l->now) >= 0 &&
           (int64_t)l->index >= state->removed_index;
}

static enum err fail_inconsistent_voters(struct quorum_files *d, const char *what)
{
    return quorum_files_record_error(d, E_INCONSISTENT_VOTER_SET, what);
}

/* Returns false if controller.quorum.voters contradicts the log. With kraft.version 0, the setting must have
 * exactly the voters of the log, and the voter whose disk is being replaced. */
static bool setting_matches_log(const struct quorum_settings *s, const struct voters *v)
{
    if (v->kraft_version > 0)
        return true;
    for (int k = 0; k < s->n_voters; k++)
        if (voters_index_by_node(v, s->voters[k]) < 0 && v->awaited != s->voters[k] + 1)
            return false;
    return v->n + (v->awaited > 0) == s->n_voters;
}

/* Returns true if this node is one of several fixed voters that don't know each other's directories. Such
 * voters begin a log only when all of them agree (initial_voters.h). */
static bool must_wait_for_all_voters(const struct quorum_settings *s)
{
    const bool has_several_fixed_voters = s->fixed && s->n_voters > 1;
    bool is_listed = false;
    bool knows_directories = false;

    if (!has_several_fixed_voters || s->observes || s->joins)
        return false;
    for (int i = 0; i < s->n_voters; i++) {
        is_listed |= s->voters[i] == s->node_id;
        knows_directories |= !uuid_is_zero(s->voter_directories[i]);
    }
    return is_listed && !knows_directories;
}

/* Finds out whether this node votes or observes, and with which server id. Fails if the files, the settings
 * and `can_observe` allow neither role. */
static enum err determine_role(struct quorum_files *d, bool can_observe, struct opened *o)
{
    const struct quorum_settings *s = d->settings;
    const struct voters *v = &o->disk.voters.now;
    const int at = find_own_voter(s, &o->state, v);
    /* A node may observe only if its whole log has committed. That is so if weir-quorum-state is missing,
     * because a voter writes that file before it takes uncommitted entries. It is also so after a removal,
     * which truncates those entries. */
    const bool has_all_committed = o->state.epoch == 0 || o->state.removed_index > 0;
    const bool is_named = opening_names_this_node(s, &o->state, &o->disk.voters);
    const bool is_voter_with_other_disk = at < 0 && voters_index_by_node(v, s->node_id) >= 0;
    /* weir begins a log with its voters, and a voter stores an epoch before the batches of that epoch. So
     * either of the following means that Kafka has written the log. */
    const bool has_log_without_voters = o->last > 0 && v->n == 0;
    const bool has_unstored_epoch = !has_all_committed && o->epoch > o->state.epoch;
    const bool is_log_from_kafka = has_log_without_voters || has_unstored_epoch;
    const bool waits_to_be_added = has_all_committed && !is_named;

    if (!s->observes && is_log_from_kafka)
        return quorum_files_record_error(d, E_UNSUPPORTED_VERSION, KAFKA_STATE_MISSING);
    o->disk.observes = s->observes || waits_to_be_added;
    if (s->observes && !has_all_committed)
        return fail_inconsistent_voters(
            d, "following the log as a broker alone: this node votes, and must be removed first");
    const bool is_role_possible = o->disk.observes ? can_observe : !is_voter_with_other_disk;

    if (!is_role_possible)
        return fail_inconsistent_voters(d, "looking for this node's directory among the voters");
    if (is_voter_with_other_disk)
        TRACE(d->io, quorum_other_disk, s->node_id);
    if (!o->disk.observes && !setting_matches_log(s, v))
        return fail_inconsistent_voters(d, "looking for the voters of the configuration");
    const bool is_disk_unused = o->state.epoch == 0 && o->last <= 1 && d->newest.offset == 0;

    o->empty = o->disk.observes && is_disk_unused && must_wait_for_all_voters(s);
    if (o->empty)
        o->disk.server_id = voter_initial_server_id(s->node_id);
    else if (at >= 0)
        o->disk.server_id = v->v[at].server_id;
    else /* This node was removed, or the batch that added it was truncated. A leader will resolve that. */
        o->disk.server_id = voter_added_server_id(&s->directory_id);
    return E_OK;
}

/* Returns true if a bad disk has raised the epoch of a batch. `epoch` is the epoch before the log's first
 * entry. No checksum covers the epoch of a batch without a stamp, and a raised epoch would win any election.
 * But a real leader begins its epoch with a control batch. */
static bool has_made_up_epoch(const struct entries *log, int32_t epoch)
{
    each (entry, *log) {
        const bool begins_epoch = entry->epoch > epoch;
        struct batch_view v;

        epoch = entry->epoch;
        if (!begins_epoch || batch_view(entry->batch, &v))
            continue;
        if (!has_stamp(&v) && !(v.attributes & BATCH_CONTROL))
            return true;
    }
    return false;
}

/* Writes weir-quorum-state before a voter's log gets entries that may be truncated. A single voter begins a
 * new epoch. For a single voter, and for an observer that becomes a voter, the whole log counts as
 * committed. */
static enum err write_initial_voter_state(struct quorum_files *d, struct opened *o)
{
    struct quorum_state *now = &o->state;

    if (voters_is_only_voter(&o->disk.voters.now, o->disk.server_id))
        *now = (struct quorum_state){.epoch = o->epoch + 1, /* rule 11 of core.c */
                                     .voted_id = o->disk.server_id,
                                     .founder = now->founder};
    else if (now->epoch > 0 && now->removed_index == 0)
        return E_OK; /* this node was a voter already */
    else if (has_made_up_epoch(&o->disk.log, d->newest.epoch))
        return quorum_files_record_error(d, E_CORRUPT_MESSAGE, "checking the epochs of the metadata log");
    else if (now->epoch < o->epoch)
        *now = (struct quorum_state){.epoch = o->epoch, .voted_id = -1, .founder = now->founder};
    o->committed = o->last;
    now->removed_index = 0;
    return quorum_files_write_state(d, now);
}

/* ---- a new log ---- */

/* Adds a voter in the order of ids, so that all voters write the same first configuration, whatever order the
 * setting has. */
static void insert_voter_sorted(struct voters *first, const struct voter *v)
{
    int n = first->n++;

    for (; n > 0 && first->v[n - 1].server_id > v->server_id; n--)
        first->v[n] = first->v[n - 1];
    first->v[n] = *v;
}

/* Finds the voters with which a new log would begin. `first` stays empty if this node may not begin a log,
 * and so is an observer. `begins` is true if the fixed voters have agreed to begin. */
static void choose_initial_voters(const struct quorum_settings *s, bool begins, struct voters *first)
{
    const bool awaits_agreement = must_wait_for_all_voters(s) && !begins;

    *first = (struct voters){.kraft_version = s->fixed ? 0 : 1};
    if (s->observes || s->joins || awaits_agreement)
        return;
    for (int i = 0; i < s->n_voters; i++)
        insert_voter_sorted(first, &(struct voter){.server_id = voter_initial_server_id(s->voters[i]),
                                                   .node = s->voters[i],
                                                   .directory_id = s->voter_directories[i],
                                                   .endpoint = s->voter_endpoints[i]});
    if (first->n == 1) /* a single voter is this node, whose directory id is known */
        first->v[0].directory_id = s->directory_id;
    if (voters_index_by_directory(first, s->node_id, &s->directory_id) < 0)
        first->n = 0;
}

/* Sets o->takes_over if `weir migrate take-over` has run. In that case, quorum-state is written again,
 * because the epoch in that file may be only in the page cache. */
static enum err find_permission(struct quorum_files *d, struct opened *o)
{
    struct takeover_permission permission;
    enum kafka_state_owner owner;
    enum err err = kafka_state_owner(d->io, d->path, &owner);

    *o = (struct opened){.takes_over = !err && owner == KAFKA_STATE_TAKEOVER};
    if (o->takes_over)
        err = kafka_state_read(d->io, d->path, &o->epoch, &permission);
    if (o->takes_over && !err)
        err = kafka_state_permit(d->io, d->path, o->epoch, &permission);
    return quorum_files_record_error(d, err, "looking for Kafka's " KAFKA_STATE_FILE);
}

enum err opening_load_and_choose_role(struct quorum_files *d, bool fetches, bool begins, struct opened *o)
{
    struct voters first;

    if (!d->settings->observes) { /* a broker alone leaves Kafka's files as they are */
        if (find_permission(d, o) || o->takes_over)
            return d->err;
    }
    choose_initial_voters(d->settings, begins, &first);
    enum err err = opening_read(d, &first, o);

    if (!err)
        err = check_records(d, &o->disk.log);
    if (!err && begins) {
        o->state = (struct quorum_state){.epoch = 1, .voted_id = -1, .founder = true};
        err = quorum_files_write_state(d, &o->state);
    }
    if (!err)
        err = determine_role(d, fetches, o);
    if (!err && !o->disk.observes)
        err = write_initial_voter_state(d, o);
    if (!err && !o->disk.observes)
        kafka_state_reserve_space(d->io, d->path);
    o->disk.epoch = o->state.epoch;
    o->disk.voted = max(o->state.voted_id, 0);
    if (err)
        opened_drop(o, &d->free_list);
    if (!err && !o->image) { /* without a snapshot, the log is replayed into an empty image */
        o->image = image_new(&d->free_list);
        image_seal(o->image);
    }
    free_list_drain(&d->free_list);
    return err;
}
