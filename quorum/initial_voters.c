#include "quorum/initial_voters.h"
#include <stdio.h>

enum { WARN_EVERY_MS = 10000 };

bool initial_voters_agree(struct initial_voters *v)
{
    const struct quorum_settings *s = &v->env->settings;
    char missing[QUORUM_VOTERS_MAX * 13] = ""; /* a comma, a blank and a node id take at most 13 characters */
    int64_t now = loop_now(v->env->control);
    size_t len = 0;

    if (v->warned_ns == 0) {
        TRACE(v->env->io, initial_voters_awaited, s->n_voters);
        v->warned_ns = now;
    }
    for (int i = 0; i < s->n_voters; i++) {
        if (v->empty[i] || s->voters[i] == s->node_id)
            continue;
        messages_send_empty_disk(v->messages, s->voters[i], true);
        len += (size_t)snprintf(missing + len, sizeof(missing) - len, "%s%d", len ? ", " : "", s->voters[i]);
    }
    if (len > 0 && now - v->warned_ns >= (int64_t)WARN_EVERY_MS * NS_PER_MS) {
        TRACE(v->env->io, initial_voters_missing, missing);
        v->warned_ns = now;
    }
    return len == 0;
}

/* Returns true if each of the other voters has taken part in an election (rule 4). */
static bool do_all_vote(const struct initial_voters *v)
{
    const struct quorum_settings *s = &v->env->settings;

    for (int i = 0; i < s->n_voters; i++)
        if (!v->votes[i] && s->voters[i] != s->node_id)
            return false;
    return true;
}

bool initial_voters_take(struct initial_voters *v, int32_t node, const Quorum__Message *m, bool lacks_log)
{
    const bool is_empty_disk_report = m->kind_case == QUORUM__MESSAGE__KIND_EMPTY_DISK;
    const bool is_vote_result = m->kind_case == QUORUM__MESSAGE__KIND_VOTE_RESULT;

    for (int i = 0; i < v->env->settings.n_voters; i++)
        if (v->env->settings.voters[i] == node) {
            v->empty[i] |= is_empty_disk_report;
            v->votes[i] |= is_vote_result || m->kind_case == QUORUM__MESSAGE__KIND_VOTE;
        }
    if (is_empty_disk_report) {
        if (m->empty_disk->wants_response && lacks_log) /* rule 3 */
            messages_send_empty_disk(v->messages, node, false);
        return true;
    }
    /* Rule 4: a vote is hidden from the core until all voters are founders. */
    const bool is_real_vote = is_vote_result && !m->vote_result->pre_vote;

    return is_real_vote && lacks_log && !do_all_vote(v);
}
