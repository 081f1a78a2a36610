#include "tests/check.h"
#include "tests/sim/clients/http_world.h"
#include "tools/ui/routes.h"
#include <stdlib.h>

#define REQUEST(line, headers) line " HTTP/1.1\r\n" headers "\r\n"
#define HOST                   "Host: 127.0.0.1:8080\r\n"
#define SECRET                 "Authorization: Bearer s3cret\r\n"
#define API(target)            REQUEST("POST /api/" target, HOST SECRET)
#define SQL_WITH(headers)      REQUEST("POST /api/sql", headers)

struct outcome {
    int status;
    char command[512]; /* each argument follows a '|' */
};

struct ui_world {
    struct ui_options options;
    struct http_world http;
    struct outcome outcome;
};

static int count_commands(struct ui_options *options)
{
    return 1;
}

static void note_command(struct http_request *r, char *const *argv, bool is_for_worker)
{
    struct outcome *out = &container_of(r->arg, struct ui_world, options)->outcome;
    const char *command = "";

    for (; *argv; argv++)
        command = arena_printf(&r->arena, "%s|%s", command, *argv);
    snprintf(out->command, sizeof(out->command), "%s", command);
    http_respond_text(r, 200, "");
}

static void ui_world_init(struct ui_world *w, bool read_only)
{
    const struct http_options http = ui_http_options(&w->options);

    w->options = (struct ui_options){.host = UI_DEFAULT_HOST,
                                     .secret = "s3cret",
                                     .bootstrap = "a:1",
                                     .read_only = read_only,
                                     .count_commands = count_commands,
                                     .run_command = note_command};
    http_world_init(&w->http, &http);
}

/* If the server waits for a body, it gets the longest one. */
static struct outcome exchange(struct ui_world *w, struct slice head)
{
    static char body[UI_BODY_MAX];

    w->outcome = (struct outcome){0};
    const char *response = http_world_send(&w->http, head, 10);
    if (http_count_busy(w->http.http) > 0)
        response = http_world_send(&w->http, slice_of(body, sizeof(body)), HTTP_PIECE_MS);
    if (*response)
        w->outcome.status = atoi(response + strlen("HTTP/1.1 "));
    http_world_disconnect(&w->http);
    return w->outcome;
}

static struct outcome route(struct slice head, bool read_only)
{
    struct ui_world w;

    ui_world_init(&w, read_only);
    const struct outcome out = exchange(&w, head);
    http_world_drop(&w.http);
    return out;
}

static const struct {
    const char *head;
    int status;
} requests[] = {
    {SQL_WITH(HOST SECRET "Origin: http://127.0.0.1:8080\r\n"), 200},
    {SQL_WITH("host: localhost:9\r\norigin: http://localhost:9\r\n" SECRET), 200},
    {SQL_WITH("Host: [::1]:9\r\n" SECRET), 200},
    {SQL_WITH(HOST SECRET "Origin: https://127.0.0.1:8080\r\n"), 200},
    {SQL_WITH(HOST), 403},
    {SQL_WITH(HOST "Authorization: Bearer s3cre\r\n"), 403},
    {SQL_WITH(HOST "Authorization: Bearer s3crets\r\n"), 403},
    {SQL_WITH(HOST "X-" SECRET), 403},
    {SQL_WITH(SECRET), 403},
    {SQL_WITH("Host: 127.0.0.1.evil.example\r\n" SECRET), 403},
    {SQL_WITH(HOST SECRET "Origin: http://127.0.0.1:8081\r\n"), 403},
    {SQL_WITH(HOST SECRET "Origin: null\r\n"), 403},
    {SQL_WITH(HOST SECRET "Content-Length: 16777216\r\n"), 200},
    {SQL_WITH(HOST SECRET "Content-Length: 16777217\r\n"), 413},
    {SQL_WITH(HOST SECRET "Content-Length: -1\r\n"), 400},
    {SQL_WITH(HOST SECRET "Transfer-Encoding: chunked\r\n") "x\r\n", 400},
    {SQL_WITH(HOST SECRET "Transfer-Encoding: chunked\r\n") "1\r\n;\r\n0\r\n\r\n", 200},
    {REQUEST("POST /api/server", HOST), 403},
    {REQUEST("OPTIONS /api/sql", HOST), 405},
    {REQUEST("GET /api/topics", HOST SECRET), 404},
    {REQUEST("GET /shared/../main.js", HOST), 404},
    {REQUEST("GET /shared/page.css", "Host: evil.example\r\n"), 403},
    {"\r\n\r\n", 400},
    {API("delete-records"), 404},
    {API("events?topic=a,b"), 400},
    {API("log-dirs?topic-list=a,b"), 400},
    {API("configs"), 400},
    {API("subjects"), 200},
    {API("schema-diff?from=1"), 400},
    {API("topics?topic="), 400},
    {API("topics?topic=.*"), 400},
    {API("reset-preview?group=g&topic=t:0&to-latest="), 400},
    {API("reset?group=a%00b"), 400},
};

/* Only a valid request with the secret, from the page's own origin, runs a command. */
TEST_EACH(ui_routes, only_a_valid_request_runs_a_command, requests)
{
    const struct outcome out = route(SLICE(row->head), false);

    CHECK_EQ(out.status, row->status);
    CHECK_EQ(out.command[0] != 0, row->status == 200);
}

static const struct {
    const char *head, *arguments;
} commands[] = {
    {API("topics?delete=&bootstrap-server=b:2"), "topics|--json|--describe"},
    {API("topics?topic=--delete"), "topics|--json|--describe|--topic=--delete"},
    {API("offsets?topic=a.b&time=latest"), "get-offsets|--json|--time=latest|--topic=\\Qa.b\\E"},
    {API("configs?topic=a.b"), "configs|--json|--describe|--all|--topic=a.b"},
    {API("consumer-groups"), "consumer-groups|--json|--describe|--all-groups"},
    {API("consumer-groups?group=a+--delete%26"), "consumer-groups|--json|--describe|--group=a --delete&"},
    {API("reset-preview?group=g&to-latest=--execute&execute="),
     "consumer-groups|--json|--reset-offsets|--dry-run|--group=g|--all-topics|--to-latest"},
    {API("create-topic?topic=a.b&partitions=2"), "topics|--json|--create|--topic=a.b|--partitions=2"},
    {API("alter-configs?topic=t&add-config=a%3D1&broker=1&add-config-file=x"),
     "configs|--json|--alter|--topic=t|--add-config=a=1"},
    {API("acls?remove=&add="), "acls|--json|--list"},
    {API("accounts?remove-idle=&yes="), "accounts|--json"},
    {API("log-dirs?strays=&remove=&topic-list=t"), "log-dirs|--json|--describe|--topic-list=t"},
    {API("top-users?watch=&sort=in"), "top|users|--json|--sort=in"},
    {API("events?follow=&user=--follow&warnings=x"), "events|--json|--warnings|--user=--follow"},
    {API("sql?file=x"), "sql|--events"},
};

/* A parameter becomes neither a flag of the client's choice nor a regular expression. */
TEST_EACH(ui_routes, parameters_are_only_values, commands)
{
    const struct outcome out = route(SLICE(row->head), false);
    char expected[512];

    snprintf(expected, sizeof(expected), "|weir|%s|--bootstrap-server=a:1", row->arguments);
    CHECK_STR(out.command, expected);
}

/* A read-only server refuses the commands that write, and passes its flag on to SQL. */
TEST(ui_routes, read_only_allows_no_change)
{
    const struct outcome sql = route(SLICE(API("sql")), true);

    CHECK(strstr(sql.command, "|--read-only|"));
    CHECK_EQ(route(SLICE(API("create-topic?topic=t")), true).status, 403);
    CHECK_EQ(route(SLICE(API("alter-configs?topic=t&delete-config=a")), true).status, 403);
    CHECK_EQ(route(SLICE(API("reset?group=g")), true).status, 403);
    CHECK_EQ(route(SLICE(API("reset?group=g")), false).status, 200);
}

/* A damaged request is harmless, and runs a command only if the secret has survived. */
TEST(ui_routes, damaged_requests_are_harmless)
{
    static const char damage[] = "\r\n :?&=%[]/\xff";
    struct test_random r = {1};
    struct ui_world w;

    ui_world_init(&w, false);
    for (int i = 0; i < 20000; i++) {
        char head[] = API("reset-preview?group=g%20&topic=a.b&shift-by=1");
        const size_t len = i % 2 ? sizeof(head) - 1 : test_random_below(&r, sizeof(head));

        for (int k = 0; k < 3; k++)
            head[test_random_below(&r, sizeof(head))] = damage[test_random_below(&r, sizeof(damage))];
        const struct outcome out = exchange(&w, slice_of(head, len));
        CHECK(!out.command[0] || memmem(head, len, "s3cret", 6));
    }
    http_world_drop(&w.http);
}
