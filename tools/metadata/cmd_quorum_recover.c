/* `weir quorum recover`: lets the last remaining controller continue as the only voter (quorum/recover.h).
 * There are two cases:
 *
 *  - The majority of the voters is lost for good: this node becomes the only voter.
 *  - No other voter works, and this one has lost the end of its metadata log: it continues without that end.
 *
 * Without a flag the command only reports what would be lost. Each case has its own flag, which names the
 * loss. */
#include "log/dir/dir.h"
#include "metadata/topic_name.h"
#include "quorum/recover.h"
#include "tools/metadata/cmd_metadata.h"
#include "tools/node/storage.h"
#include <inttypes.h>

#define CONFIRM     "give-up-the-other-voters"
#define CONFIRM_END "give-up-missing-changes"

/* clang-format off */
const struct flag flags_quorum_recover[] = {
    {"config", 'c', FLAG_TEXT, "FILE", NULL, NULL, "the server.properties of the remaining node"},
    {"data", 0, FLAG_TEXT, "DIR", NULL, NULL, "without --config: the directory of a node that was started by `server --data`"},
    {"set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting, which overrides the file; may be repeated"},
    {CONFIRM, 0, FLAG_BOOL, NULL, NULL, NULL, "recover: changes that only the other voters have are lost, and none of them may start with its old disk again"},
    {CONFIRM_END, 0, FLAG_BOOL, NULL, NULL, NULL, "recover a metadata log whose end is missing: the changes in that part are lost"},
    FLAGS_TOOL, {0}};
/* clang-format on */

static const char *voters_text(struct tool *t, const struct voters *v)
{
    struct bytes text;
    char id[UUID_TEXT_LEN + 1];

    bytes_init(&text, t->heap);
    for (int i = 0; i < v->n; i++) {
        uuid_text(v->v[i].directory_id, id);
        bytes_printf(&text, "%snode %d (%s)", i ? ", " : "", v->v[i].node,
                     uuid_is_zero(v->v[i].directory_id) ? "directory not known" : id);
    }
    const char *out = arena_str(&t->arena, bytes_slice(&text));
    bytes_drop(&text);
    return out;
}

static void print_result(struct tool *t, const struct recovery *r, bool done)
{
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "logStart", r->log_start);
    row_int(&t->rows, "logEnd", r->end);
    row_int(&t->rows, "committedAtLeast", r->committed);
    row_int(&t->rows, "epoch", r->epoch);
    row_bool(&t->rows, "votes", r->votes);
    row_bool(&t->rows, "intact", !r->has_wrong_stamps);
    rows_begin(&t->rows, "votersBefore", NULL);
    each (voter, r->voters)
        row_int(&t->rows, NULL, voter->node);
    rows_end(&t->rows);
    row_bool(&t->rows, "recovered", done);
    row_end(&t->rows);
}

static void print_log_summary(struct tool *t, const struct recovery *r, const char *dir, int32_t node)
{
    bytes_printf(rows_text_buffer(&t->rows),
                 "%s/__cluster_metadata-0 has offsets %" PRId64 " to %" PRId64 " and %s.\n", dir,
                 r->log_start, r->end - 1,
                 r->has_wrong_stamps ? "is damaged, or was written with another cluster.id.\nThe recovery "
                                       "makes it this cluster's metadata as it is"
                                     : "is intact");
    rows_printf(&t->rows, "Voters: %s.\n", voters_text(t, &r->voters));
    if (!r->votes)
        rows_printf(&t->rows,
                    "Node %d isn't one of them. It was an observer, so its log may end earlier than that of "
                    "a voter.\n",
                    node);
    if (r->committed > 0)
        rows_printf(&t->rows,
                    "Certainly committed: everything before offset %" PRId64
                    ", where the newest snapshot ends.\n",
                    r->committed);
    rows_printf(&t->rows,
                "Perhaps not committed: offsets %" PRId64 " to %" PRId64
                ". After the recovery they count as committed.\nLost: what the other voters have committed "
                "from offset %" PRId64 " on, if there is anything. This node's disk doesn't show that.\n",
                r->committed, r->end - 1, r->end);
}

static void print_next_steps(struct tool *t, const struct config *c, const struct recovery *r, int32_t node)
{
    const bool nodes_join_by_themselves =
        config_list(c, C_cluster_nodes).n > 0 || *config_str(c, C_cluster_pods);

    rows_printf(&t->rows,
                "Recovered: node %d is the only voter now, in epoch %d; kraft.version is 1.\nNext:\n"
                "  1. Never start another former voter with its old disk: two of them would continue the old "
                "metadata.\n",
                node, r->epoch);
    if (nodes_join_by_themselves)
        bytes_printf(rows_text_buffer(&t->rows),
                     "  2. Leave the settings of all nodes as they are.\n"
                     "  3. Start this node, and check the cluster: weir status.\n"
                     "  4. Start the other former voters with empty disks. They become voters again by "
                     "themselves.\n%s",
                     config_bool(c, C_secure) && !*config_str(c, C_cluster_pods)
                         ? "     Before that, copy authority.pem from this node's data directory to theirs.\n"
                         : "");
    else
        rows_printf(
            &t->rows,
            "  2. In the settings of all nodes, set controller.quorum.bootstrap.servers to this controller, "
            "and remove\n"
            "     controller.quorum.voters.\n"
            "  3. Start this node, and check the cluster: weir metadata stats, weir topics --describe.\n"
            "  4. Empty the metadata directories of the other controllers, format them with the same cluster "
            "id and\n"
            "     --no-initial-controllers, and start them. Then run on each: weir metadata-quorum "
            "add-controller\n"
            "     --command-config server.properties\n");
    rows_printf(&t->rows,
                "  5. If a broker says that its copy of the metadata belongs to another history, it has "
                "changes that this node\n"
                "     lacks: delete __cluster_metadata-0 in its metadata directory, and start it again.\n");
}

/* ---- a log that has lost its last records ---- */

/* The partitions on this node's disks that the shortened metadata doesn't know. */
struct unknown {
    const struct image *image;
    struct bytes names; /* "a-0, b-1" */
    int n;
};

static void note_partition_if_unknown(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                                      int32_t index)
{
    enum { NAMED_MAX = 20 };
    struct unknown *u = arg;
    const struct image_topic *t = image_topic_by_name(u->image, topic);

    if (kind != LOG_DIR_LIVE || slice_eq(topic, SLICE(METADATA_TOPIC)) || (t && image_partition(t, index)))
        return;
    if (u->n++ < NAMED_MAX)
        bytes_printf(&u->names, "%s%s", u->n > 1 ? ", " : "", name);
    else if (u->n == NAMED_MAX + 1)
        bytes_printf(&u->names, " …");
}

static void print_lost_end(struct tool *t, const struct config *c, const struct recovery *r,
                           const struct unknown *u)
{
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "logEnd", u->image->offset + 1);
    row_int(&t->rows, "logEndBefore", r->reached);
    row_int(&t->rows, "partitionsUnknown", u->n);
    row_bool(&t->rows, "recovered", false);
    row_end(&t->rows);
    rows_printf(&t->rows,
                "%s/__cluster_metadata-0 has lost its end: it had reached offset %" PRId64
                ", and now ends at %s.\nLost: all later changes of topics, settings and brokers.\n",
                config_metadata_dir(c), r->reached - 1, meta_image_position(u->image, &t->arena));
    if (u->n > 0)
        rows_printf(&t->rows,
                    "%d partitions on this node would not be served any more; their files stay: %.*s\n", u->n,
                    STR(u->names));
    rows_printf(
        &t->rows,
        "Nothing was written. If another voter works, set metadata.log.dir to a new directory (with\n"
        "secure=true, copy authority.pem into it), run `weir format --ignore-formatted`, and start this\n"
        "node: it copies the metadata. Without other voters:\n"
        "--" CONFIRM_END "\n");
}

/* Prints what would be lost. It only reads the log, and truncates nothing. */
static void report_lost_end(struct tool *t, const struct config *c, const struct recovery *r)
{
    struct config_list dirs = config_log_dirs(c);
    struct unknown u = {0};
    struct meta_location place;
    struct meta_walk w;

    if (!meta_location_find(t, config_metadata_dir(c), &place) ||
        !meta_walk_open(&w, t, &place, META_END, false))
        return;
    struct image *image = meta_walk_to(&w, META_END);
    u.image = image;
    bytes_init(&u.names, t->heap);
    for (int i = 0; i < dirs.n && image; i++)
        if (log_dir_list(t->io, dirs.v[i], note_partition_if_unknown, &u))
            tool_warn(t, "%s can't be read", dirs.v[i]);
    if (image) {
        print_lost_end(t, c, r, &u);
        image_unref(image, &w.state.free_list);
    }
    bytes_drop(&u.names);
    meta_walk_close(&w);
}

/* Recovers as far as the flags confirm it, and prints the result, or what a recovery would lose. The caller
 * has locked the metadata directory. */
static void recover_locked(struct tool *t, const struct config *c, const struct quorum_settings *settings)
{
    bool write = flag_given(&t->flags, CONFIRM);
    const bool ends = flag_given(&t->flags, CONFIRM_END);
    const int confirmed = (write ? RECOVER_VOTERS : 0) | (ends ? RECOVER_END : 0);
    struct recovery r;
    enum err err = recover(t->io, settings, confirmed, &r);

    if (err == E_OFFSET_OUT_OF_RANGE && !ends) {
        report_lost_end(t, c, &r);
        if (write)
            t->exit = EXIT_FAILED;
        return;
    }
    if (err == E_INVALID_REQUEST)
        tool_fail(t, "node %d is already the only voter. If its metadata is from a backup, add --" CONFIRM,
                  settings->node_id);
    else if (err == E_UNKNOWN_LEADER_EPOCH)
        tool_fail(t,
                  "%s: the epoch is already %d; a quorum can be recovered only up to epoch %d, because "
                  "epochs end at %d",
                  settings->dir, r.epoch, RECOVER_EPOCH_MAX, INT32_MAX);
    else if (err == E_NOENT)
        tool_fail(t, "%s: there is no metadata log", settings->dir);
    else if (err)
        tool_fail(t, "%s: %s; `weir metadata verify %s` shows where. Nothing is lost by trying again", r.what,
                  err_text(err), settings->dir);
    if (err)
        return;
    write |= r.lacked || r.alone;
    print_result(t, &r, write);
    if (r.alone) {
        rows_printf(
            &t->rows,
            "Recovered: the metadata continues from offset %" PRId64
            ". Start this node, and check the cluster: weir metadata stats, weir topics --describe.\nIf a "
            "broker says that its copy of the metadata belongs to another history, it has changes that this "
            "node lacks: delete\n__cluster_metadata-0 in its metadata directory, and start it again.\n",
            r.end);
        return;
    }
    print_log_summary(t, &r, settings->dir, settings->node_id);
    if (write)
        print_next_steps(t, c, &r, settings->node_id);
    else
        rows_printf(
            &t->rows,
            "Nothing was written. If the majority of the voters is lost for good, confirm it: --" CONFIRM
            "\n");
}

void cmd_quorum_recover(struct tool *t)
{
    const struct flag_value *sets = flag_list(&t->flags, "set");
    const char *data = flag_text(&t->flags, "data");
    const struct node_source alone = {.sets = sets->list, .n_sets = sets->n, .data = data, .port = NODE_PORT};
    struct node_presets presets;
    struct config *c =
        data ? storage_load_node_config(t, &alone, &presets) : storage_load_config_from_flags(t);
    struct quorum_settings settings;

    if (!c)
        return;
    struct file *lock = storage_lock_controller(t, c, &settings);
    if (lock) {
        recover_locked(t, c, &settings);
        file_unref(lock);
    }
    config_drop(c);
}
