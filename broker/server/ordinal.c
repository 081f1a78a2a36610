#include "broker/server/ordinal.h"
#include "base/text/text.h"
#include <ctype.h>

const char *ordinal_expand(struct arena *a, const char *text, int ordinal)
{
    struct slice rest = SLICE(text), plain, inside, number;
    const char *done = "";

    while (slice_cut(&rest, '{', &plain)) {
        int64_t base = 0;

        done = arena_printf(a, "%s%.*s", done, STR(plain));
        if (!slice_cut(&rest, '}', &inside))
            break;
        const bool has_base = memchr(inside.p, '+', inside.len) && slice_cut(&inside, '+', &number);

        if (has_base && !slice_int(number, 0, UINT16_MAX, &base))
            return NULL;
        if (!rest.p || !slice_is(inside, "ordinal")) /* rest.p is null if the brace isn't closed */
            return NULL;
        done = arena_printf(a, "%s%d", done, (int)base + ordinal);
    }
    return strchr(done, '}') ? NULL : done;
}

int ordinal_of_host(const char *host)
{
    const size_t end = strcspn(host, ".");
    size_t begin = end;
    int64_t ordinal;

    while (begin > 0 && isdigit((unsigned char)host[begin - 1]))
        begin--;
    return slice_int(slice_of(host + begin, end - begin), 0, ORDINAL_MAX, &ordinal) ? (int)ordinal : -1;
}
