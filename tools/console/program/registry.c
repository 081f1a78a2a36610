/* The console's client for the schema registry. librdkafka can't ask a broker where the registry is, so the
 * console uses weir's own Kafka client, a `struct tool`, for that. */
#include "tools/console/program/tool.h"

struct console_registry {
    struct tool tool;
    struct registry_client client;
};

struct registry_client *console_registry(struct console *c)
{
    struct console_registry *r = c->registry;

    if (r)
        return &r->client;
    r = c->registry = heap_alloc(c->heap, sizeof(*r)); /* only the main thread may use the arena */
    console_tool_open(c, &r->tool, true);
    registry_client_init(&r->client, &r->tool, flag_text(&c->flags, "schema-registry"), &c->settings);
    return &r->client;
}

static struct registry_client *get_registry(void *console)
{
    return console_registry(console);
}

void console_start_decoding(struct console *c)
{
    c->decoder = record_decoder_new(c->heap, get_registry, c);
}

void console_close_registry(struct console *c, int exit_code)
{
    record_decoder_drop(c->decoder);
    if (!c->registry)
        return;
    registry_client_drop(&c->registry->client);
    console_tool_close(&c->registry->tool, exit_code);
    heap_free(c->heap, c->registry);
}
