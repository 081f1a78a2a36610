#include "broker/services/group/topic_search.h"

enum { TOPICS_PER_STEP = 1000 }; /* keeps one step short, so that the loop can serve other requests */

void topic_search_init(struct topic_search *s, struct heap *heap, struct allowance *allowance,
                       struct slice regex, const struct image *image)
{
    *s = (struct topic_search){.image_offset = image->offset, .matcher = regex_matcher_new(heap)};
    arena_init(&s->arena, heap, SIZE_MAX);
    bytes_init(&s->found, heap);
    s->text = arena_copy(&s->arena, regex);
    s->arena.allowance = allowance;
    s->err = regex_new(heap, regex, REGEX_RE2, &s->regex);
}

/* Matches the next topics. Returns true when the search has ended. */
bool topic_search_step(struct topic_search *s, const struct image *image,
                       bool (*visible)(const void *arg, struct slice topic), const void *arg)
{
    struct image_topics walk = image_topics_from(image, s->next);
    const struct image_topic *t;

    for (int i = 0; !s->err && (t = image_topics_next(&walk)); i++) {
        if (i == TOPICS_PER_STEP || regex_should_pause(s->matcher)) {
            s->next = arena_copy(&s->arena, t->name);
            return false;
        }
        if (visible(arg, t->name) && regex_matches(s->matcher, s->regex, t->name)) {
            struct slice name = arena_copy(&s->arena, t->name);

            bytes_add(&s->found, &name, sizeof(name));
            allowance_count(s->arena.allowance, sizeof(name));
        }
        if (allowance_exceeded(s->arena.allowance))
            s->err = E_NOMEM;
        else if (regex_gave_up(s->matcher))
            s->err = E_INVALID_REGULAR_EXPRESSION;
    }
    return true;
}

void topic_search_drop(struct topic_search *s)
{
    regex_matcher_drop(s->matcher);
    regex_drop(s->regex);
    bytes_drop(&s->found);
    arena_drop(&s->arena);
}
