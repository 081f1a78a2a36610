#include "tools/client/topic_check.h"
#include "base/containers/vector.h"
#include "proto/schema/Metadata.h"
#include "tools/cli/short_form.h"

void topic_report_missing(struct tool *t, const char *name)
{
    const struct MetadataResponse *m = session_list_topics(t, NULL);
    VECTOR(const char *) names = {0};

    if (!m)
        return;
    each (topic, m->topics)
        if (topic->name.len)
            *vector_add(&t->arena, &names) = arena_str(&t->arena, topic->name);
    tool_fail(t, "%s", missing_topic_text(&t->arena, name, names.v, names.n));
}

bool topic_check_exists(struct tool *t, const char *name)
{
    const struct MetadataResponse *m = session_list_topics(t, name);

    if (m && m->topics.n == 1 && m->topics.v[0].error_code == err_wire(E_UNKNOWN_TOPIC_OR_PARTITION))
        topic_report_missing(t, name);
    return !t->ended;
}
