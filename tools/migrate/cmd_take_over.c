/* `weir migrate take-over`: permits weir to take over the metadata log of a stopped Kafka controller
 * (quorum/takeover.h). */
#include "base/system/system.h"
#include "base/text/text.h"
#include "base/trace.h"
#include "quorum/formatted.h"
#include "quorum/takeover.h"
#include "tools/cli/commands.h"
#include "tools/node/storage.h"
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

/* clang-format off */
const struct flag flags_migrate_take_over[] = {
    {"config", 'c', FLAG_TEXT, "FILE", NULL, NULL, "the server.properties of this controller, which must be stopped"},
    {"set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting, which overrides the file; may be repeated"},
    {"without", 0, FLAG_TEXT, "ID,...", NULL, NULL, "don't wait for these voters, whose machines are gone; a majority of all voters is still needed"},
    FLAGS_TOOL, {0}};
/* clang-format on */

static bool parse_permission(struct tool *t, struct takeover_permission *out)
{
    const char *text = flag_text(&t->flags, "without");
    struct slice rest = text ? SLICE(text) : SLICE_NULL, word;
    int64_t node;

    while (text && slice_cut(&rest, ',', &word)) {
        if (out->n_without == VOTERS_MAX || !slice_int(slice_trim(word), 0, INT32_MAX, &node)) {
            tool_fail(t, "--without takes at most %d node ids, with commas between them", VOTERS_MAX);
            return false;
        }
        out->without[out->n_without++] = (int32_t)node;
    }
    return true;
}

/* If root runs the command, continues as the owner of the metadata log. Otherwise neither weir nor Kafka
 * could write to the files that this command creates. */
static bool become_owner(struct tool *t, const char *metadata_dir)
{
    const char *dir = arena_printf(&t->arena, "%s/" METADATA_LOG_NAME, metadata_dir);
    struct stat st;

    if (geteuid() != 0 || stat(dir, &st) != 0 || st.st_uid == 0)
        return true;
    if (system_become_user(st.st_uid, st.st_gid))
        return true;
    tool_fail(t, "%s: run this command as the user who owns this directory", dir);
    return false;
}

static void print_permission(struct tool *t, const struct quorum_settings *s, const struct takeover_report *r)
{
    rows_printf(&t->rows,
                "weir may take over %s/" METADATA_LOG_NAME ", which ends at offset %" PRId64 ", epoch %d.\n",
                s->dir, r->end.offset, r->end.epoch);
    if (r->end.offset == 0)
        rows_printf(&t->rows, "This log is empty. weir copies the metadata from the other controllers.\n");
    rows_printf(&t->rows, "Next: start weir here, with the same properties.\n");
    if (r->voters.n > 1) {
        rows_printf(&t->rows, "Do the same on the other controllers. The voters are nodes");
        for (int i = 0; i < r->voters.n; i++)
            rows_printf(&t->rows, "%s %d", i ? "," : "", r->voters.v[i].node);
        rows_printf(&t->rows, ".\nThey take over when none of them runs Kafka and %d of them run weir.\n",
                    r->voters.n / 2 + 1);
    }
    rows_printf(&t->rows, "To undo this, start Kafka instead.\n");
}

static void permit(struct tool *t, const struct quorum_settings *s,
                   const struct takeover_permission *permission)
{
    struct takeover_report r;
    enum err err = takeover_permit(t->io, s, permission, &r);

    if (err && err != E_EXISTS) {
        tool_fail(t, "%s: %s. The directory is still Kafka's", r.what, err_text(err));
        return;
    }
    row_begin(&t->rows, NULL);
    row_bool(&t->rows, "takesOver", !err);
    row_int(&t->rows, "logEnd", r.end.offset);
    row_int(&t->rows, "epoch", r.end.epoch);
    row_end(&t->rows);
    if (err)
        rows_printf(&t->rows,
                    "%s has nothing to take over: Kafka wasn't the last to run on it. Start weir as usual.\n",
                    s->dir);
    else
        print_permission(t, s, &r);
}

/* Without controller.quorum.voters, the first voters are those that the directory was formatted with. Adds
 * them to `settings`. Returns false after printing an error. */
static bool add_initial_voters(struct tool *t, struct quorum_settings *settings)
{
    struct formatted first = {0};

    if (settings->fixed) {
        settings->joins = false;
        return true;
    }
    const enum err err = formatted_read(t->io, settings->dir, &first);
    if (err) {
        tool_fail(t, "%s: reading the initial voters: %s", settings->dir, err_text(err));
        return false;
    }
    settings->joins = !formatted_has_voter(&first, settings->node_id, &settings->directory_id);
    each (voter, first)
        settings->voters[settings->n_voters++] = voter->node;
    return true;
}

void cmd_migrate_take_over(struct tool *t)
{
    struct takeover_permission permission = {0};
    struct config *c = parse_permission(t, &permission) ? storage_load_config_from_flags(t) : NULL;
    struct quorum_settings settings;

    if (!c)
        return;
    trace_logger_set(io_trace(t->io), TRACE_ROOT, TRACE_WARN);
    struct file *lock = NULL;
    if (become_owner(t, config_metadata_dir(c)))
        lock = storage_lock_controller(t, c, &settings);
    if (lock) {
        if (add_initial_voters(t, &settings))
            permit(t, &settings, &permission);
        file_unref(lock);
    }
    config_drop(c);
}
