#include "tools/ui/command.h"
#include "base/call.h"
#include "base/system/system.h"
#include "base/text/json.h"
#include "tools/roll/processes.h"
#include <errno.h>
#include <signal.h>
#include <unistd.h>

enum { STDERR_MAX = 16 << 10, STOP_TIMEOUT_S = 10, WORKER_IDLE_S = 60 };

/* The child's stdout or stderr. */
struct output {
    struct sock sock;
    struct child *child;
    bool is_open;
    size_t len;
    uint8_t text[HTTP_PIECE];
};

/* A child process. It is freed when both the process and its response have ended. */
struct child {
    struct ui_commands *all;
    struct http_request *request; /* NULL: the response has ended */
    struct http_body body;
    pid_t pid; /* 0: the process has ended */
    int exit_code;
    struct output out, err;
    struct timer timer; /* stops a worker that is idle, and kills a process that doesn't stop */
    /* Only a worker uses the remaining fields. */
    bool is_worker;
    bool has_succeeded; /* the worker has finished the request's command, and waits for the next one */
    struct list link;   /* in ui_commands.idle_workers, or in no list */
    struct bytes arguments;
    struct part part;
    struct out sent;
};

static void free_child(struct child *c)
{
    timer_stop(&c->timer);
    bytes_drop(&c->arguments);
    heap_free(c->all->tool->heap, c);
}

/* ---- the response ---- */

/* Moves the child's stdout so far into the response. After the command has ended, adds the last line, with the
 * exit code and stderr, and returns false. */
static bool write_output(struct http_body *body, struct bytes *to)
{
    struct child *c = container_of(body, struct child, body);
    struct json j = {.out = to};

    bytes_add(to, c->out.text, c->out.len);
    c->out.len = 0;
    if (c->out.is_open)
        sock_resume_reading(&c->out.sock);
    if (c->pid && !c->has_succeeded)
        return true;
    bytes_printf(to, "\n"); /* the child may have died in the middle of a line */
    json_open(&j, NULL, '{');
    json_int(&j, "exit", c->exit_code);
    json_text(&j, "stderr", slice_of(c->err.text, c->err.len));
    json_close(&j, '}');
    bytes_printf(to, "\n");
    return false;
}

static void set_timer(struct child *c, int seconds, void (*fire)(struct timer *timer))
{
    struct loop *loop = c->all->tool->net;

    c->timer.fire = fire;
    timer_set(loop, &c->timer, loop_now(loop) + seconds * NS_PER_S);
}

static void kill_child(struct timer *timer)
{
    process_signal(container_of(timer, struct child, timer)->pid, SIGKILL);
}

/* The child gets SIGTERM, so that a persistent query can end its transaction, and SIGKILL only after a
 * timeout. */
static void stop_child(struct child *c)
{
    list_remove(&c->link);
    c->all->n_stopping++;
    if (c->out.is_open)
        sock_close(&c->out.sock); /* the child may be blocked in a write */
    process_signal(c->pid, SIGTERM);
    set_timer(c, STOP_TIMEOUT_S, kill_child);
}

static void stop_idle_worker(struct timer *timer)
{
    stop_child(container_of(timer, struct child, timer));
}

void ui_commands_stop_workers(struct ui_commands *all)
{
    while (!list_empty(&all->idle_workers))
        stop_child(list_first(&all->idle_workers, struct child, link));
}

/* Stops a command whose response has ended first, and keeps a worker that has finished its command. */
static void on_response_ended(struct http_body *body)
{
    struct child *c = container_of(body, struct child, body);

    c->request = NULL;
    if (!c->pid) {
        free_child(c);
    } else if (c->has_succeeded && c->out.is_open && c->err.is_open) {
        list_add(&c->all->idle_workers, &c->link);
        set_timer(c, WORKER_IDLE_S, stop_idle_worker);
    } else {
        stop_child(c);
    }
}

/* ---- the child's output ---- */

static void on_output_open(struct sock *s)
{
    (void)s;
}

static struct slice get_output_buffer(struct sock *s)
{
    struct output *o = container_of(s, struct output, sock);

    return slice_of(o->text + o->len, sizeof(o->text) - o->len);
}

static void on_output(struct sock *s, size_t len)
{
    struct output *o = container_of(s, struct output, sock);
    struct child *c = o->child;

    o->len += len;
    if (o == &c->out) {
        if (c->is_worker && o->text[o->len - 1] == 0) {
            o->len--;
            c->has_succeeded = true;
        }
        if (c->request)
            http_resume(c->request);
    } else if (o->len > STDERR_MAX) { /* keep the end of stderr, which says why a command has failed */
        memmove(o->text, o->text + o->len - STDERR_MAX, STDERR_MAX);
        o->len = STDERR_MAX;
    }
}

/* Collects the exit code once both outputs are closed. That blocks the loop only briefly, because a command's
 * stderr closes only when it exits. */
static void on_output_closed(struct sock *s, enum err why)
{
    struct output *o = container_of(s, struct output, sock);
    struct child *c = o->child;

    o->is_open = false;
    if (!list_empty(&c->link)) /* Somebody has killed an idle worker. */
        stop_child(c);
    if (c->out.is_open || c->err.is_open)
        return;
    c->exit_code = process_wait(c->pid);
    c->pid = 0;
    if (c->request) {
        http_resume(c->request);
        return;
    }
    if (--c->all->n_stopping == 0 && c->all->stopped)
        loop_return(c->all->stopped);
    free_child(c);
}

static void watch_output(struct child *c, struct output *o, int fd)
{
    static const struct sock_ops ops = {.open = on_output_open,
                                        .get_buffer = get_output_buffer,
                                        .received = on_output,
                                        .closed = on_output_closed};
    const struct tool *t = c->all->tool;

    o->child = c;
    o->is_open = true;
    sock_adopt(t->net, &o->sock, &ops, t->world->socket_ticket(t->io, fd));
}

/* ---- the start ---- */

static void close_descriptor(int fd)
{
    if (fd >= 0)
        close(fd);
}

/* Starts the process, and watches its outputs. A worker's stdin is the socket that is also its stdout. Any
 * other child's stdin is a file without a name, which other users can't read. Returns 0, or an errno. */
static int start_child(struct child *c, char *const *argv, struct slice input)
{
    const int file = system_open_nameless_file();
    int out[2] = {-1, -1};
    int err[2] = {-1, -1};
    int error;

    if (file >= 0)
        errno = ENOMEM; /* the error for a short write, which sets no errno */
    if (file < 0 || pwrite(file, input.p, input.len, 0) != (ssize_t)input.len ||
        !system_open_socket_pair(out) || !system_open_socket_pair(err))
        error = errno;
    else
        error = process_start_self(argv, (int[]){c->is_worker ? out[1] : file, out[1], err[1]}, &c->pid);
    close_descriptor(file);
    close_descriptor(out[1]);
    close_descriptor(err[1]);
    if (error) {
        close_descriptor(out[0]);
        close_descriptor(err[0]);
    } else {
        watch_output(c, &c->out, out[0]);
        watch_output(c, &c->err, err[0]);
    }
    return error;
}

static char *const *worker_arguments(struct tool *t, struct arena *a)
{
    const char *config = flag_text(&t->flags, "command-config");
    char *const argv[] = {"weir",
                          "ui",
                          "--worker",
                          arena_printf(a, "--bootstrap-server=%s", t->options.bootstrap),
                          config ? arena_printf(a, "--command-config=%s", config) : NULL,
                          NULL};

    return (char *const *)arena_copy(a, slice_of(argv, sizeof(argv))).p;
}

/* Starts a worker, or a process for the command `argv`. Returns NULL after responding with an error. */
static struct child *child_new(struct ui_commands *all, struct http_request *r, char *const *argv,
                               bool is_worker)
{
    struct child *c = heap_alloc(all->tool->heap, sizeof(*c));

    c->all = all;
    c->is_worker = is_worker;
    list_init(&c->timer.link);
    list_init(&c->link);
    bytes_init(&c->arguments, all->tool->heap);

    const int error = start_child(c, is_worker ? worker_arguments(all->tool, &r->arena) : argv, r->body);
    if (!error)
        return c;
    free_child(c);
    http_respond_text(r, 503, arena_printf(&r->arena, "A process can't be started: %s.", strerror(error)));
    return NULL;
}

/* Takes the worker that has finished last, so that workers that aren't needed stay idle, and end. */
static struct child *take_idle_worker(struct ui_commands *all)
{
    struct child *c = container_of(all->idle_workers.prev, struct child, link);

    list_remove(&c->link);
    timer_stop(&c->timer);
    c->has_succeeded = false;
    c->out.len = c->err.len = 0;
    sock_resume_reading(&c->out.sock);
    return c;
}

/* An error means that the worker has ended, which on_output_closed() handles. */
static void on_arguments_sent(struct out *out, enum err err)
{
}

static void send_arguments(struct child *c, char *const *argv)
{
    c->arguments.len = 0;
    for (; *argv; argv++)
        bytes_add(&c->arguments, *argv, strlen(*argv) + 1);
    bytes_add(&c->arguments, "", 1);
    c->part = (struct part){.mem = bytes_slice(&c->arguments), .len = c->arguments.len};
    c->sent = (struct out){.v = &c->part, .n = 1, .done = on_arguments_sent};
    sock_send(&c->out.sock, &c->sent);
}

void ui_command_run(struct ui_commands *all, struct http_request *r, char *const *argv, bool is_for_worker)
{
    const bool has_worker = is_for_worker && !list_empty(&all->idle_workers);
    struct child *c = has_worker ? take_idle_worker(all) : child_new(all, r, argv, is_for_worker);

    if (!c)
        return;
    c->request = r;
    c->body = (struct http_body){.more = write_output, .end = on_response_ended, .is_live = true};
    if (c->is_worker)
        send_arguments(c, argv);
    http_respond_in_pieces(r, "application/x-ndjson; charset=utf-8", &c->body);
}
