#include "quorum/recover.h"
#include "base/check.h"
#include "quorum/opening.h"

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
    if (out->alone && !d->lacks)
        return quorum_files_record_error(d, E_INVALID_REQUEST, "looking for other voters");
    return E_OK;
}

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

static enum err make_this_node_sole_voter(struct quorum_files *d, const struct quorum_state *before,
                                          struct recovery *out)
{
    const struct voters v = single_voter_configuration(d);
    struct quorum_state now = *before;

    now.voted_id = -1;
    now.removed_index = 0;
    now.epoch = out->epoch + RECOVER_EPOCHS;
    if (quorum_files_write_state(d, &now) ||
        quorum_files_record_error(d, quorum_files_append_voters(d, &v, now.epoch, io_wall_ms(d->io)),
                                  "writing the configuration"))
        return d->err;
    out->epoch = now.epoch;
    return E_OK;
}

enum err recover(struct io *io, const struct quorum_settings *settings, int gives_up, struct recovery *out)
{
    struct quorum_files d;
    struct opened o;
    enum err err;

    *out = (struct recovery){0};
    quorum_files_init(&d, io, settings);
    d.gives_up = gives_up & RECOVER_END;
    err = inspect_metadata_log(&d, &o, out);
    out->reached = d.least;
    out->lacked = d.lacks;
    if (!err && !out->alone && (gives_up & RECOVER_VOTERS || d.lacks))
        (void)!make_this_node_sole_voter(&d, &o.state, out); /* an error is in d.err */
    opened_drop(&o, &d.free_list);
    free_list_drain(&d.free_list);
    err = quorum_files_close(&d);
    memcpy(out->what, d.what, sizeof(out->what));
    return err;
}
