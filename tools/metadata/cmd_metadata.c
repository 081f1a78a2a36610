/* What the subcommands of `weir metadata` share: opening the metadata that the arguments name, and parsing
 * and printing a position in its log. */
#include "tools/metadata/cmd_metadata.h"
#include "tools/cli/moment.h"
#include "tools/metadata/live.h"
#include <inttypes.h>

/* Returns true if the word has a slash, or names a file that exists. path_space() serves only to test
 * that. */
static bool is_path(const struct tool *t, const char *word)
{
    int64_t bytes_free, bytes;

    return strchr(word, '/') || path_space(t->io, word, &bytes_free, &bytes) != E_NOENT;
}

int meta_index_after_path(const struct tool *t)
{
    if (flag_given(&t->flags, "bootstrap-controller") || flag_given(&t->flags, "bootstrap-server"))
        return 0;
    if (!flag_text(&t->flags, "bootstrap-server")) /* WEIR_BOOTSTRAP_SERVERS isn't set either */
        return 1;
    return t->flags.n_rest > 0 && is_path(t, t->flags.rest[0]);
}

bool meta_open(struct tool *t, struct meta_location *out)
{
    bool live = meta_index_after_path(t) == 0;

    /* A command takes a limited number of arguments, of which the path is one. If all are there, the first
     * was meant as a path. */
    if (live && t->command && t->flags.n_rest == t->command->words) {
        const bool has_controller = flag_given(&t->flags, "bootstrap-controller");

        if (has_controller || flag_given(&t->flags, "bootstrap-server"))
            tool_usage(t, "\"%s\" is one argument too many: --bootstrap-%s replaces the path",
                       t->flags.rest[t->flags.n_rest - 1], has_controller ? "controller" : "server");
        else
            tool_usage(t, "there is no file or directory \"%s\"", t->flags.rest[0]);
        return false;
    }
    if (!live && t->flags.n_rest == 0) {
        tool_usage(t, "the metadata to read is missing: give a directory (metadata.log.dir or "
                      "__cluster_metadata-0), a .checkpoint or .log file, --bootstrap-server HOST:PORT or "
                      "--bootstrap-controller HOST:PORT");
        return false;
    }
    t->world->interruptible(t->world->arg);
    if (live)
        return meta_live_open(t, out);
    return meta_location_find(t, t->flags.rest[0], out);
}

bool meta_point(struct tool *t, const char *text, struct meta_point *out)
{
    if (meta_point_parse(text, io_wall_ms(t->io), out))
        return true;
    tool_usage(t, "\"%s\" is neither an offset nor a time. Examples: 123, end, " MOMENT_EXAMPLES, text);
    return false;
}

void meta_add_change_fields(struct rows *r, const struct meta_change *c)
{
    row_str(r, "kind", c->kind);
    row_str(r, "subject", c->subject);
    row_str(r, "what", c->what);
    row_str(r, "before", c->before);
    row_str(r, "after", c->after);
    row_label(r, "words", "%s", c->words);
}

const char *meta_image_position(const struct image *i, struct arena *a)
{
    char time[MOMENT_TEXT_LEN + 1];

    if (i->offset < 0)
        return "before the first record";
    return arena_printf(a, "offset %" PRId64 ", epoch %d, %s", i->offset, i->epoch,
                        moment_format(i->append_ms, time));
}
