#include "tools/metadata/link.h"

bool meta_link_place(struct tool *t, struct meta_place *out)
{
    struct meta_live *live = arena_alloc(&t->arena, sizeof(*live));
    struct asker *asker;

    if (!tool_options(t, "bootstrap-controller"))
        return false;
    asker = asker_open(t);
    if (!asker)
        tool_usage(t, "--bootstrap-controller takes host:port, or several separated by commas, not \"%s\"",
                   t->options.bootstrap);
    else if (!meta_live_begin(live, t, asker, t->options.bootstrap, out))
        tool_fail(t, "%s", live->why);
    return !t->ended;
}
