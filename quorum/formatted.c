#include "quorum/formatted.h"
#include "base/check.h"
#include "base/whole_file.h"
#include "proto/schema/KRaftVersionRecord.h"
#include "proto/schema/SnapshotFooterRecord.h"
#include "proto/schema/SnapshotHeaderRecord.h"
#include "proto/schema/VotersRecord.h"
#include "quorum/metadata_snapshot.h"

enum { BYTES_MAX = 1 << 20 }; /* a larger file counts as damaged */

bool formatted_has_voter(const struct formatted *f, int32_t node, const struct uuid *directory_id)
{
    each (voter, *f)
        if (voter->node == node && uuid_eq(voter->directory_id, *directory_id))
            return true;
    return false;
}

/* ---- writing ---- */

/* Appends the file's three batches to `out`: the header at offset 0, the two records of the voters at offset
 * 1, and the footer at offset 3. */
static void encode_voters_snapshot(int64_t now_ms, const char *listener, const struct formatted *f,
                                   struct arena *a, struct bytes *out)
{
    struct batch_place at = {.now_ms = now_ms};
    struct SnapshotHeaderRecord head;
    struct KRaftVersionRecord version;
    struct VotersRecord record;
    struct SnapshotFooterRecord foot;
    struct control_record v[2];

    proto_defaults(&SnapshotHeaderRecord_type, &head);
    head.last_contained_log_timestamp = now_ms;
    v[0] = control_record_of(CONTROL_SNAPSHOT_HEADER, &SnapshotHeaderRecord_type, &head, a);
    batches_write_control(&at, v, 1, a, out);

    proto_defaults(&KRaftVersionRecord_type, &version);
    version.kraft_version = KRAFT_VERSION;
    proto_defaults(&VotersRecord_type, &record);
    PROTO_ARRAY_NEW(a, VotersRecord_Voter, record.voters, f->n);
    for (int i = 0; i < f->n; i++) {
        struct VotersRecord_Voter *to = &record.voters.v[i];

        to->voter_id = f->v[i].node;
        to->voter_directory_id = f->v[i].directory_id;
        to->kraft_version_feature.max_supported_version = KRAFT_VERSION;
        PROTO_ARRAY_NEW(a, VotersRecord_Endpoint, to->endpoints, 1);
        to->endpoints.v[0].name = SLICE(listener);
        to->endpoints.v[0].host = SLICE(f->v[i].host);
        to->endpoints.v[0].port = f->v[i].port;
    }
    v[0] = control_record_of(CONTROL_KRAFT_VERSION, &KRaftVersionRecord_type, &version, a);
    v[1] = control_record_of(CONTROL_KRAFT_VOTERS, &VotersRecord_type, &record, a);
    at.base_offset = 1;
    batches_write_control(&at, v, 2, a, out);

    proto_defaults(&SnapshotFooterRecord_type, &foot);
    v[0] = control_record_of(CONTROL_SNAPSHOT_FOOTER, &SnapshotFooterRecord_type, &foot, a);
    at.base_offset = 3;
    batches_write_control(&at, v, 1, a, out);
}

static char *log_path(struct io *io, const char *dir)
{
    return path_join(io_heap(io), dir, METADATA_LOG_NAME);
}

enum err formatted_write(struct io *io, const char *dir, const char *listener, const struct formatted *f)
{
    struct arena a;
    struct bytes out;
    char name[SNAPSHOT_NAME_LEN + 1];
    char *path = log_path(io, dir);
    enum err err = dir_make(io, path);

    ASSERT(f->n > 0 && f->n <= VOTERS_MAX);
    if (err == E_EXISTS)
        err = E_OK;
    if (!err)
        err = dir_sync(io, dir);
    arena_init(&a, io_heap(io), SIZE_MAX);
    bytes_init(&out, io_heap(io));
    metadata_snapshot_name((struct snapshot_id){0}, name);
    encode_voters_snapshot(io_wall_ms(io), listener, f, &a, &out);
    if (!err)
        err = whole_file_replace(io, path, name, bytes_slice(&out));
    bytes_drop(&out);
    arena_drop(&a);
    heap_free(io_heap(io), path);
    return err;
}

/* ---- reading ---- */

/* Returns true if the host fits into struct formatted_voter as a C string. */
static bool is_valid_host(struct slice host)
{
    return host.len > 0 && host.len <= FORMATTED_HOST_MAX && !memchr(host.p, 0, host.len);
}

/* Checks one voter, and adds it to `out` with its first endpoint. */
static enum err parse_voter(const struct VotersRecord_Voter *r, struct formatted *out)
{
    struct formatted_voter *to = &out->v[out->n];
    const struct VotersRecord_Endpoint *endpoint = r->endpoints.v;

    if (r->voter_id < 0 || uuid_is_zero(r->voter_directory_id))
        return E_MALFORMED;
    if (r->endpoints.n < 1 || !is_valid_host(endpoint->host))
        return E_MALFORMED;
    each (earlier, *out)
        if (earlier->node == r->voter_id || uuid_eq(earlier->directory_id, r->voter_directory_id))
            return E_MALFORMED;
    *to = (struct formatted_voter){
        .node = r->voter_id, .directory_id = r->voter_directory_id, .port = endpoint->port};
    memcpy(to->host, endpoint->host.p, endpoint->host.len);
    out->n++;
    return E_OK;
}

/* Parses the batch that has kraft.version and the voters. With --no-initial-controllers, Kafka 4.4 writes
 * kraft.version alone. */
static enum err parse_voters(const struct batch_content *c, struct arena *a, struct formatted *out)
{
    struct KRaftVersionRecord version;
    struct VotersRecord r = {0};
    const bool has_voters = c->n > 1;

    if (c->n > 2 || c->control[0].type != CONTROL_KRAFT_VERSION)
        return E_MALFORMED;
    if (has_voters && c->control[1].type != CONTROL_KRAFT_VOTERS)
        return E_MALFORMED;
    enum err err = proto_decode(&KRaftVersionRecord_type, 0, c->control[0].value, a, &version);

    if (!err && has_voters)
        err = proto_decode(&VotersRecord_type, 0, c->control[1].value, a, &r);
    if (err)
        return err;
    const bool has_known_versions =
        version.version == 0 && version.kraft_version == KRAFT_VERSION && r.version == 0;

    if (!has_known_versions || r.voters.n > VOTERS_MAX)
        return E_UNSUPPORTED_VERSION;
    each (voter, r.voters) {
        err = parse_voter(voter, out);
        if (err)
            return err;
    }
    return has_voters && out->n == 0 ? E_MALFORMED : E_OK;
}

/* Parses the file, which may have any number of batches. kraft.version and the voters must be in the same
 * batch. Kafka 4.4 also puts the first metadata records here, and writes the file even if it has no voters to
 * name. */
static enum err parse_file(struct slice in, struct arena *a, struct formatted *out)
{
    bool has_seen_footer = false;

    out->n = 0;
    while (in.len > 0) {
        struct batch_content c;
        size_t used = 0;
        enum err err = batches_read(in, a, &c, &used);

        if (err)
            return err;
        if (c.n < 1 || has_seen_footer)
            return E_MALFORMED;
        in = slice_of(in.p + used, in.len - used);
        if (!c.is_control)
            continue;
        has_seen_footer = c.control[0].type == CONTROL_SNAPSHOT_FOOTER;
        c = snapshot_skip_header(&c);
        if (is_voters_batch(&c))
            err = parse_voters(&c, a, out);
        if (err)
            return err;
    }
    return has_seen_footer ? E_OK : E_TRUNCATED;
}

enum err formatted_read(struct io *io, const char *dir, struct formatted *out)
{
    char *log = log_path(io, dir);
    char name[SNAPSHOT_NAME_LEN + 1];
    struct bytes in;
    struct arena a;

    *out = (struct formatted){.n = 0};
    metadata_snapshot_name((struct snapshot_id){0}, name);
    char *path = path_join(io_heap(io), log, name);

    bytes_init(&in, io_heap(io));
    arena_init(&a, io_heap(io), BYTES_MAX * 4); /* limits what a damaged file can make the decoder allocate */
    enum err err = whole_file_read(io, path, BYTES_MAX, &in);

    if (!err)
        err = parse_file(bytes_slice(&in), &a, out);
    else if (err == E_NOENT)
        err = E_OK;
    if (err)
        *out = (struct formatted){0};
    arena_drop(&a);
    bytes_drop(&in);
    heap_free(io_heap(io), path);
    heap_free(io_heap(io), log);
    return err;
}
