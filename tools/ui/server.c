#include "tools/ui/server.h"
#include "base/call.h"
#include "base/check.h"
#include "base/system/threads.h"
#include "tools/ui/command.h"
#include <signal.h>

struct ui_server {
    struct ui_options options;
    struct ui_commands commands;
    struct loop *loop;
    struct http *http;
    struct addr *at;
    enum err listen_err;
    sigset_t stop_signals;
    struct msg msg;
    struct system_semaphore loop_done;
};

/* ---- the NET loop ---- */

static int count_commands(struct ui_options *options)
{
    const struct ui_server *s = container_of(options, struct ui_server, options);

    return http_count_busy(s->http) + s->commands.n_stopping;
}

static void run_command(struct http_request *r, char *const *argv, bool is_for_worker)
{
    ui_command_run(&container_of(r->arg, struct ui_server, options)->commands, r, argv, is_for_worker);
}

static void wake_main_thread(struct msg *msg)
{
    system_semaphore_post(&container_of(msg, struct ui_server, msg)->loop_done);
}

static void start_listening(struct msg *msg)
{
    struct ui_server *s = container_of(msg, struct ui_server, msg);

    s->listen_err = http_listen(s->http, s->at);
    wake_main_thread(msg);
}

static void await_commands(struct msg *msg)
{
    struct ui_server *s = container_of(msg, struct ui_server, msg);

    ui_commands_stop_workers(&s->commands);
    s->commands.stopped = call_begin(s->loop, msg, wake_main_thread);
    if (s->commands.n_stopping == 0)
        loop_return(msg);
}

static void close_connections(struct msg *msg)
{
    struct ui_server *s = container_of(msg, struct ui_server, msg);

    http_stop(s->http, call_begin(s->loop, msg, await_commands));
}

/* ---- the main thread ---- */

static void run_on_loop(struct ui_server *s, msg_fn run)
{
    loop_post(s->loop, &s->msg, run);
    system_semaphore_wait(&s->loop_done);
}

enum err ui_server_start(struct tool *t, const struct ui_options *options, struct addr *at,
                         struct ui_server **out)
{
    struct ui_server *s = *out = arena_alloc(&t->arena, sizeof(*s));
    const struct http_options http = ui_http_options(&s->options);

    *s = (struct ui_server){.options = *options, .commands.tool = t, .loop = t->net, .at = at};
    list_init(&s->commands.idle_workers);
    s->options.count_commands = count_commands;
    s->options.run_command = run_command;
    s->http = http_new(t->io, t->net, &http);
    sigemptyset(&s->stop_signals);
    sigaddset(&s->stop_signals, SIGINT);
    sigaddset(&s->stop_signals, SIGTERM);
    ASSERT(sigprocmask(SIG_BLOCK, &s->stop_signals, NULL) == 0);
    ASSERT(signal(SIGCHLD, SIG_DFL) != SIG_ERR); /* an inherited SIG_IGN would discard exit codes */
    system_semaphore_init(&s->loop_done);
    run_on_loop(s, start_listening);
    if (s->listen_err)
        http_drop(s->http);
    return s->listen_err;
}

void ui_server_wait(struct ui_server *s)
{
    int number;

    ASSERT(sigwait(&s->stop_signals, &number) == 0);
    run_on_loop(s, close_connections);
    http_drop(s->http);
}
