#include "tools/client/topic_check.h"
#include "base/vector.h"
#include "tools/cli/short_form.h"

void topic_report_missing(struct tool *t, const char *name)
{
    struct MetadataRequest *in = session_request(t, API_Metadata);
    VECTOR(const char *) names = {0};

    in->topics.n = -1;
    const struct MetadataResponse *m = session_send(t, client_any(), API_Metadata, in);
    if (!m)
        return;
    for (int i = 0; i < m->topics.n; i++)
        if (m->topics.v[i].name.len)
            *vector_add(&t->arena, &names) = arena_str(&t->arena, m->topics.v[i].name);
    tool_fail(t, "%s", missing_topic_text(&t->arena, name, names.v, names.n));
}

bool topic_check_exists(struct tool *t, const char *name)
{
    struct MetadataRequest *in = session_request(t, API_Metadata);

    in->allow_auto_topic_creation = false;
    PROTO_ARRAY_NEW(session_arena(t), MetadataRequest_MetadataRequestTopic, in->topics, 1);
    in->topics.v[0].name = SLICE(name);
    const struct MetadataResponse *m = session_send(t, client_any(), API_Metadata, in);
    if (m && m->topics.n == 1 && m->topics.v[0].error_code == err_wire(E_UNKNOWN_TOPIC_OR_PARTITION))
        topic_report_missing(t, name);
    return !t->ended;
}
