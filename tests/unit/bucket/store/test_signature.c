/* Signature Version 4, against the examples in Amazon's reference of S3. */
#include "bucket/store/signature.h"
#include "tests/check.h"

#define HOST           "host:examplebucket.s3.amazonaws.com"
#define MAY_24_2013_MS INT64_C(1369353600000)

static const struct {
    struct signed_request request;
    const char *content, *signature;
} EXAMPLES[] = {
    {{"GET", "/test.txt", "", NULL, {"range:bytes=0-9", HOST}, 2},
     "",
     "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"},
    {{"PUT",
      "/test%24file.text",
      "",
      NULL,
      {HOST, "date:Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class:REDUCED_REDUNDANCY"},
      3},
     "Welcome to Amazon S3.",
     "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"},
    {{"GET", "/", "lifecycle=", NULL, {HOST}, 1},
     "",
     "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"},
    {{"GET", "/", "max-keys=2&prefix=J", NULL, {HOST}, 1},
     "",
     "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"},
};

/* Each example gets the signature that Amazon has published. */
TEST_EACH(bucket_signature, matches_the_published_one, EXAMPLES)
{
    const struct access_key key = {"EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", ""};
    struct signed_request r = row->request;
    struct arena a;

    arena_init(&a, heap_new(true), SIZE_MAX);
    r.payload_hash = sha256_hex(&a, SLICE(row->content));
    signature_add(&a, &r, &key, "us-east-1", MAY_24_2013_MS);
    CHECK_STR(strrchr(r.headers[r.n_headers - 1], '=') + 1, row->signature);
    heap_drop(a.heap);
}
