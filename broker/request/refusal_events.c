#include "broker/request/refusal_events.h"
#include "base/text/text.h"
#include "broker/events/events.h"
#include "broker/request/internal.h"
#include <stdio.h>

enum { LINE_MAX_BYTES = 2 * CLIENT_NAME_MAX };

static uint64_t source_of_refusals(struct slice user)
{
    return event_key(event_key(0, SLICE("refused")), user);
}

/* Returns true if the name in a failed login may be shown. A name that belongs to no user may be a mistyped
 * password. */
static bool is_user_known(const struct failed_login *f)
{
    const struct image *image = f->net->image;

    if (f->user.len == 0)
        return false;
    if (!f->claimed_at || sasl_has_plain_user(f->claimed_at, f->user))
        return true;
    if (!image)
        return false;
    return image_scram(image, f->user, SCRAM_SHA_256) || image_scram(image, f->user, SCRAM_SHA_512);
}

void tell_failed_login(const struct failed_login *f)
{
    char buffer[CLIENT_NAME_MAX], ip[IP_TEXT_MAX], name[LINE_MAX_BYTES];

    if (!client_log_admits(f->log, f->peer, TR_net_refused_login))
        return;
    const bool is_known = is_user_known(f);
    const char *user = is_known ? client_name_text(buffer, f->user) : "(unknown)";
    struct event e = {.kind = EVENT_CLIENT,
                      .text = is_known ? "a login failed" : "a login failed for an unknown user",
                      .source = source_of_refusals(principal_anonymous.name)};

    ip_text(f->peer->ip, ip);
    trace_about(f->log->io, TR_net_refused_login, ip, TR_FORMAT_net_refused_login, f->listener, user,
                f->mechanism, f->why);
    (void)snprintf(name, sizeof(name), "%s%sfrom %s with %s", is_known ? user : "", is_known ? " " : "", ip,
                   f->mechanism);
    event_add_name(&e, SLICE(name));
    e.streak = event_key(0, SLICE(e.text));
    events_add(f->net->node->events, &e);
}

void tell_denial(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                 struct slice name)
{
    const struct slice user = c->principal->name;
    const bool is_topic = type == RES_TOPIC && c->net->image && image_topic_by_name(c->net->image, name);
    /* An anonymous client must not get names of its own invention into the events. */
    const bool is_named = is_topic || !slice_eq(user, principal_anonymous.name);
    char buffer[CLIENT_NAME_MAX], ip[IP_TEXT_MAX], text[LINE_MAX_BYTES], resource[LINE_MAX_BYTES];
    int32_t hash = event_topic_hash(name);
    struct event e = {.kind = EVENT_CLIENT,
                      .text = text,
                      .user = user,
                      .group = type == RES_GROUP && is_named ? name : SLICE_NULL,
                      .source = source_of_refusals(user)};

    ip_text(c->peer->ip, ip);
    (void)snprintf(text, sizeof(text), "%s was denied %s", client_name_text(buffer, user),
                   acl_operation_name((int)op));
    (void)snprintf(resource, sizeof(resource), "%s%s%s from %s", acl_resource_name((int)type),
                   is_named ? " " : "", is_named ? client_name_text(buffer, name) : "", ip);
    event_add_name(&e, SLICE(resource));
    e.streak = event_key(0, SLICE(text));
    events_add_about(c->net->node->events, &e, &(struct event_topics){{.v = &hash, .n = is_topic}});
}
