#include "base/reason.h"
#include "tests/check.h"
#include <string.h>

/* A function records its reason and returns its failure in one statement. */
TEST(reason, is_recorded_with_the_failure)
{
    char why[64];

    CHECK(!fail_because(why, sizeof(why), "%d is no port", 70000));
    CHECK_STR(why, "70000 is no port");
    CHECK_EQ(error_because(E_NOENT, why, sizeof(why), "%s is missing", "a.pem"), E_NOENT);
    CHECK_STR(why, "a.pem is missing");
}

/* A long reason is cut to the buffer's size, and a buffer without bytes isn't touched. */
TEST(reason, stays_within_the_buffer)
{
    char why[] = "........";
    char large[2 * WHY_BYTES_MAX];

    fail_because(why, 0, "too long");
    CHECK_STR(why, "........");
    fail_because(why, 4, "too long");
    CHECK_STR(why, "too");
    CHECK_STR(why + 4, "....");
    fail_because(large, sizeof(large), "%*s", WHY_BYTES_MAX + 100, "");
    CHECK_EQ(strlen(large), WHY_BYTES_MAX - 1);
}

/* A caller can add to the reason that is already in the buffer. */
TEST(reason, may_quote_itself)
{
    char why[64] = "no such file";

    fail_because(why, sizeof(why), "listener %s: %s", "EXTERNAL", why);
    CHECK_STR(why, "listener EXTERNAL: no such file");
}

struct failure {
    char why[16];
};

__attribute__((format(printf, 2, 3))) static void record(struct failure *f, const char *format, ...)
{
    FORMAT_ARGUMENTS(f->why, format);
}

/* A variadic function formats its own arguments by the same rules. */
TEST(reason, is_formatted_for_a_variadic_caller)
{
    struct failure f = {"is damaged"};

    record(&f, "segment %d %s", 7, f.why);
    CHECK_STR(f.why, "segment 7 is da");
}

/* Quoted text can neither begin a new log line nor control a terminal. */
TEST(reason, can_be_made_printable)
{
    char why[] = "a ~\n\033[2J\x7f\xc3\xa9";

    reason_make_printable(why);
    CHECK_STR(why, "a ~??[2J???");
}
