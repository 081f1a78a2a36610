#include "base/crypto/crypto.h"
#include "base/text/utf8.h"
#include "tests/check.h"
#include "tools/cli/table.h"

static const struct utf8_row {
    const char *bytes;
    const char *text; /* NULL: unchanged */
} utf8_rows[] = {
    {"", NULL},
    {"plain \n\t", NULL},
    {"\xc3\xa9 \xe2\x82\xac \xf0\x9f\x98\x80", NULL},
    {"a\xff"
     "b\x80",
     "a\xef\xbf\xbd"
     "b\xef\xbf\xbd"},
    {"\xc3", "\xef\xbf\xbd"},
    {"\xc0\xaf", "\xef\xbf\xbd\xef\xbf\xbd"}, /* overlong encoding */
    {"\xe2\x82x", "\xef\xbf\xbdx"},           /* truncated: one replacement for the whole sequence */
    {"\xe0\x80\x80", "\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd"}, /* overlong encoding */
    {"\xed\xa0\x80", "\xef\xbf\xbd"},                         /* a surrogate */
    {"\xf4\x90\x80", "\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd"}, /* above Unicode */
    {"\xf0\x9f\x98", "\xef\xbf\xbd"},
};

/* Invalid UTF-8 is replaced as Java replaces it, and valid text is kept. */
TEST_EACH(utf8, bad_bytes_are_replaced_as_in_java, utf8_rows)
{
    struct heap *h = heap_new(true);
    struct bytes out;

    bytes_init(&out, h);
    utf8_add(&out, SLICE(row->bytes));
    CHECK(slice_eq(bytes_slice(&out), SLICE(row->text ? row->text : row->bytes)));
    CHECK_EQ(utf8_ok(SLICE(row->bytes)), !row->text);
    bytes_drop(&out);
    heap_drop(h);
}

/* Base64 output is padded to a multiple of four characters. */
TEST(utf8, base64_pads)
{
    static const char *const rows[][2] = {
        {"", ""}, {"f", "Zg=="}, {"fo", "Zm8="}, {"foo", "Zm9v"}, {"\xff\xfe\xfd", "//79"}};
    struct heap *h = heap_new(true);

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct bytes out;
        bytes_init(&out, h);
        base64_add(&out, SLICE(rows[i][0]));
        CHECK(slice_eq(bytes_slice(&out), SLICE(rows[i][1])));
        bytes_drop(&out);
    }
    heap_drop(h);
}

/* In JSON, a value that isn't valid UTF-8 gets an additional Base64 field, so no bytes are lost. */
TEST(utf8, json_adds_base64_for_invalid_utf8)
{
    struct heap *h = heap_new(true);
    struct bytes out;
    struct json j = {.out = &out};

    bytes_init(&out, h);
    json_open(&j, NULL, '{');
    json_bytes(&j, "key", SLICE_NULL);
    json_bytes(&j, "value", SLICE("\xff"));
    json_bytes(&j, "more", slice_of("x\0y", 3));
    json_close(&j, '}');
    CHECK(slice_eq(
        bytes_slice(&out),
        SLICE("{\"key\":null,\"value\":\"\xef\xbf\xbd\",\"valueBase64\":\"/w==\",\"more\":\"x\\u0000y\"}")));
    bytes_drop(&out);
    heap_drop(h);
}

/* Terminal control characters are escaped, and letters of every language stay unchanged. */
TEST(utf8, escapes_terminal_control_characters)
{
    static const char text[] = "\xc3\xa4\xf0\x9f\x99\x82\n\033[2J\r\0\x7f\xc2\x9b\xe2\x80\xae\xff\xe2\x80";
    struct heap *h = heap_new(true);
    struct bytes out;

    bytes_init(&out, h);
    utf8_escape(&out, slice_of(text, sizeof(text) - 1), "\n");
    bytes_add(&out, "", 1);
    CHECK_STR((char *)out.p,
              "\xc3\xa4\xf0\x9f\x99\x82\n\\u001b[2J\\u000d\\u0000\\u007f\\u009b\\u202e\\xff\\xe2\\x80");
    heap_drop(h);
}
