#include "tools/ui/command.h"
#include "base/call.h"
#include "base/system/system.h"
#include "base/text/json.h"
#include "tools/roll/processes.h"
#include <errno.h>
#include <signal.h>
#include <unistd.h>

enum { STDERR_MAX = 16 << 10, STOP_TIMEOUT_S = 10 };

/* The child's stdout or stderr. */
struct output {
    struct sock sock;
    struct child *child;
    bool is_open;
    size_t len;
    uint8_t text[HTTP_PIECE];
};

/* A running command. It is freed when both its process and its response have ended. */
struct child {
    struct ui_commands *all;
    struct http_request *request; /* NULL: the response has ended */
    struct http_body body;
    pid_t pid; /* 0: the process has ended */
    int exit_code;
    struct output out, err;
    struct timer kill;
};

static void free_child(struct child *c)
{
    timer_stop(&c->kill);
    heap_free(c->all->tool->heap, c);
}

/* ---- the response ---- */

/* Moves the child's stdout so far into the response. After the child has ended, adds the last line, with the
 * exit code and stderr, and returns false. */
static bool write_output(struct http_body *body, struct bytes *to)
{
    struct child *c = container_of(body, struct child, body);
    struct json j = {.out = to};

    bytes_add(to, c->out.text, c->out.len);
    c->out.len = 0;
    if (c->out.is_open)
        sock_resume_reading(&c->out.sock);
    if (c->pid)
        return true;
    bytes_printf(to, "\n"); /* the child may have died in the middle of a line */
    json_open(&j, NULL, '{');
    json_int(&j, "exit", c->exit_code);
    json_text(&j, "stderr", slice_of(c->err.text, c->err.len));
    json_close(&j, '}');
    bytes_printf(to, "\n");
    return false;
}

static void kill_child(struct timer *timer)
{
    process_signal(container_of(timer, struct child, kill)->pid, SIGKILL);
}

/* Stops the child if its response has ended first. The child gets SIGTERM, so that a persistent query can end
 * its transaction, and SIGKILL only after a timeout. */
static void on_response_ended(struct http_body *body)
{
    struct child *c = container_of(body, struct child, body);
    struct loop *loop = c->all->tool->net;

    if (!c->pid) {
        free_child(c);
        return;
    }
    c->request = NULL;
    c->all->n_stopping++;
    if (c->out.is_open)
        sock_close(&c->out.sock); /* the child may be blocked in a write */
    process_signal(c->pid, SIGTERM);
    timer_set(loop, &c->kill, loop_now(loop) + STOP_TIMEOUT_S * NS_PER_S);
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

    o->len += len;
    if (o == &o->child->out) {
        http_resume(o->child->request);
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

/* Starts the command, and watches its outputs. Its stdin is a file without a name, which other users can't
 * read. Returns 0, or an errno. */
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
        error = process_start_self(argv, (int[]){file, out[1], err[1]}, &c->pid);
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

void ui_command_run(struct ui_commands *all, struct http_request *r, char *const *argv)
{
    struct child *c = heap_alloc(all->tool->heap, sizeof(*c));

    c->all = all;
    c->request = r;
    c->body = (struct http_body){.more = write_output, .end = on_response_ended, .is_live = true};
    c->kill.fire = kill_child;
    list_init(&c->kill.link);

    const int error = start_child(c, argv, r->body);
    if (error) {
        free_child(c);
        http_respond_text(r, 503,
                          arena_printf(&r->arena, "A process can't be started: %s.", strerror(error)));
    } else {
        http_respond_in_pieces(r, "application/x-ndjson; charset=utf-8", &c->body);
    }
}
