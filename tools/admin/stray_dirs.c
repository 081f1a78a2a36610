#include "tools/admin/stray_dirs.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "proto/schema/Strays.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"

enum { STRAYS_MAX = 1000000 }; /* a faulty broker might list them for ever */

struct found_stray {
    int32_t broker;
    const struct StraysResponse_Stray *stray;
};

struct run {
    struct tool *t;
    VECTOR(struct found_stray) strays;
    int n_failures;
    double bytes;
};

/* Returns why a Strays call has failed, or NULL if the broker has responded without an error. */
static const char *failure_text(struct tool *t, const struct client_call *call)
{
    const struct StraysResponse *out = call->out;

    if (call->err == E_UNSUPPORTED_VERSION)
        return "it runs Apache Kafka; look for directories that end in -stray on its machine";
    if (call->err)
        return tool_call_error_text(t, call);
    return out->error_code ? tool_error_text(t, out->error_code, out->error_message) : NULL;
}

/* Adds a broker's stray directories to run->strays, page by page. Each request asks for the paths after the
 * last one so far. The list ends with an empty page, or with a page that doesn't advance. */
static void list_broker(struct run *run, int32_t broker, const struct properties *topics)
{
    struct tool *t = run->t;
    struct StraysRequest in = {.after = SLICE("")};

    for (int n = 0; n < STRAYS_MAX && !t->ended;) {
        const struct client_call *call = session_try(t, client_node(broker), API_Strays, &in);
        const struct StraysResponse *out = call->out;
        const char *failure = failure_text(t, call);

        if (failure) {
            tool_warn(t, "broker %d can't list its stray directories: %s", broker, failure);
            run->n_failures++;
        }
        if (failure || out->strays.n <= 0 || slice_cmp(out->strays.v[out->strays.n - 1].path, in.after) <= 0)
            return;
        each (s, out->strays) {
            n++;
            in.after = s->path;
            if (!names_select(topics, s->topic))
                continue;
            *vector_add(&t->arena, &run->strays) = (struct found_stray){.broker = broker, .stray = s};
            run->bytes += s->size > 0 ? (double)s->size : 0;
        }
    }
}

static void print_strays(struct run *run)
{
    static const struct column columns[] = {
        COLUMN("BROKER", "{broker}"), COLUMN("PARTITION", "{topic}-{partition}"),
        COLUMN("SIZE", "{size|-}"),   COLUMN("PATH", "{path}"),
        COLUMN("WHY", "{reason}"),    {0},
    };
    static const struct layout layout = {.columns = columns,
                                         .empty = "No broker that has responded has such a directory.\n"};
    struct rows *r = &run->t->rows;

    rows_begin(r, NULL, &layout);
    each (f, run->strays) {
        const struct StraysResponse_Stray *s = f->stray;

        row_begin(r, NULL);
        row_int(r, "broker", f->broker);
        row_text(r, "path", s->path);
        row_text(r, "topic", s->topic);
        row_int(r, "partition", s->partition);
        row_optional(r, "size", s->size >= 0, s->size);
        if (s->size >= 0)
            row_label(r, "size", "%s", text_of_bytes(&run->t->arena, s->size));
        row_bool(r, "waiting", s->is_waiting);
        row_text(r, "reason", s->reason);
        row_label(r, "reason", "%s: %.*s", s->is_waiting ? "waits" : "kept", STR(s->reason));
        row_end(r);
    }
    rows_end(r);
}

static void remove_strays(struct run *run)
{
    struct tool *t = run->t;
    const char *size = text_of_bytes(&t->arena, run->bytes < 1e18 ? (int64_t)run->bytes : INT64_MAX);
    int n_removed = 0;

    if (!screen_confirm(
            t, CONFIRM_REQUIRED,
            "This removes %d stray %s (%s) for good. No replica has confirmed that it has the same records.",
            run->strays.n, run->strays.n == 1 ? "directory" : "directories", size))
        return;
    each (f, run->strays) {
        if (t->ended)
            break;
        const struct StraysRequest in = {.after = SLICE(""), .remove = f->stray->path};
        const struct client_call *call = session_try(t, client_node(f->broker), API_Strays, &in);
        const int16_t code = call->err ? 0 : ((const struct StraysResponse *)call->out)->error_code;
        const char *failure = failure_text(t, call);

        if (code == err_wire(E_LOG_DIR_NOT_FOUND))
            tool_warn(t, "broker %d has removed or renamed %.*s meanwhile", f->broker, STR(in.remove));
        else if (failure)
            tool_fail(t, "broker %d can't remove %.*s: %s", f->broker, STR(in.remove), failure);
        n_removed += !failure;
    }
    rows_printf(&t->rows, "Removed %d of %d.\n", n_removed, run->strays.n);
}

void stray_dirs_run(struct tool *t, const int32_t *brokers, int n_brokers, const struct properties *topics)
{
    struct run run = {.t = t};

    for (int i = 0; i < n_brokers; i++)
        list_broker(&run, brokers[i], topics);
    if (t->ended)
        return;
    print_strays(&run);
    if (run.strays.n > 0 && flag_given(&t->flags, "remove"))
        remove_strays(&run);
    if (run.n_failures > 0 && !t->ended)
        tool_fail(t, "the list lacks %d of the %d running brokers", run.n_failures, n_brokers);
}
