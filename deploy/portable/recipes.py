"""How each library of libraries.ini is built. A recipe gets a Build (build.py), and runs in the library's source.

A recipe builds only what weir calls. Where a library is a plain list of C files, the recipe compiles that list, because the library's
own configuration would take longer than its compilation. A library is built again if the text of its recipe changes."""


def openssl(b):
    """Without modules, the legacy provider is part of libcrypto. The system's openssl.cnf isn't read, because it is written for the
    system's OpenSSL. certificates.c finds the system's certificates where they aren't in /etc/ssl."""
    target = {"linux-amd64": "linux-x86_64", "linux-arm64": "linux-aarch64",
              "macos-amd64": "darwin64-x86_64", "macos-arm64": "darwin64-arm64"}[b.platform.name]
    unused = """shared module dso engine autoload-config apps docs tests makedepend quic dtls sctp srtp srp comp http cmp cms ct ts ocsp
        aria bf camellia cast idea seed sm2 sm3 sm4 md4 mdc2 rmd160 whirlpool blake2 argon2 ec2m slh-dsa""".split()
    # Apple's header for CommonCrypto doesn't come with zig. OpenSSL then takes its random numbers from getentropy().
    b.run("perl", "Configure", target, "--prefix=/nonexistent", "--openssldir=/etc/ssl", *[f"no-{feature}" for feature in unused],
          "CFLAGS=-O2 -DOPENSSL_NO_APPLE_CRYPTO_RANDOM")
    b.make("build_generated")
    b.make("libcrypto.a", "libssl.a")
    b.install("lib", "libcrypto.a", "libssl.a")
    b.install("include/openssl", "include/openssl/*.h")
    b.describe("libcrypto", "-lcrypto")
    b.describe("libssl", "-lssl")


def zlib(b):
    b.compile("z", "adler32.c crc32.c deflate.c inffast.c inflate.c inftrees.c trees.c zutil.c", "-O3")
    b.install("include", "zlib.h", "zconf.h")
    b.describe("zlib", "-lz")


def zstd(b):
    # With the loops that clang unrolls at -O2, decompressing takes a quarter more time on amd64.
    b.compile("zstd", "lib/common/*.c lib/compress/*.c lib/decompress/*.[cS]", "-fno-unroll-loops", "-DXXH_NAMESPACE=ZSTD_")
    b.install("include", "lib/zstd.h", "lib/zstd_errors.h")
    b.describe("libzstd", "-lzstd")


def lz4(b):
    b.compile("lz4", "lib/lz4.c lib/lz4hc.c lib/lz4frame.c lib/xxhash.c", "-O3", "-DXXH_NAMESPACE=LZ4_")
    b.install("include", "lib/lz4.h", "lib/lz4hc.h", "lib/lz4frame.h")
    b.describe("liblz4", "-llz4")


def snappy(b):
    """The only library in C++. cxx_runtime.c has what it needs of a runtime."""
    b.cmake("snappy", SNAPPY_BUILD_TESTS="OFF", SNAPPY_BUILD_BENCHMARKS="OFF")
    b.install("lib", "out/libsnappy.a")
    b.install("include", "snappy-c.h")
    b.describe("snappy", "-lsnappy")


def isa_l(b):
    """With its assembler code, which chooses the instructions for the processor that it runs on."""
    if b.platform.cpu == "aarch64":
        assembler = ["arch=aarch64"]
    else:
        assembler = ["arch=Darwin" if b.platform.is_macos else "arch=", "ARFLAGS=cr $@", "DEBUG_nasm="]
    b.make("-f", "Makefile.unx", "lib", "units=crc igzip", f"host_cpu={b.platform.cpu}", "DEBUG=", "have_threads=n", *assembler)
    (b.source / "bin/isa-l.a").rename(b.source / "libisal.a")
    b.install("lib", "libisal.a")
    b.install("include/isa-l", "include/crc.h", "include/igzip_lib.h")
    b.describe("libisal", "-lisal")


def xxhash(b):
    """With a prefix, because librdkafka has an older copy."""
    b.compile("xxhash", "xxhash.c", "-DXXH_NAMESPACE=weir_")
    b.install("include", "xxhash.h")
    b.describe("libxxhash", "-lxxhash", "-DXXH_NAMESPACE=weir_")


def libuv(b):
    b.cmake("uv_a", LIBUV_BUILD_SHARED="OFF", BUILD_TESTING="OFF")
    b.install("lib", "out/libuv.a")
    b.install("include", "include/uv.h")
    b.install("include/uv", "include/uv/*.h")
    b.describe("libuv", "-luv")


def http_parser(b):
    """Not strict, like Debian's. The Makefile links this library without asking pkg-config."""
    b.compile("http_parser", "http_parser.c", "-DHTTP_PARSER_STRICT=0")
    b.install("include", "http_parser.h")


def protobuf_c(b):
    b.compile("protobuf-c", "protobuf-c/protobuf-c.c")
    b.install("include/protobuf-c", "protobuf-c/protobuf-c.h")
    b.describe("libprotobuf-c", "-lprotobuf-c")


def pcre2(b):
    """As its file NON-AUTOTOOLS-BUILD says."""
    for template in "config.h.generic", "pcre2.h.generic", "pcre2_chartables.c.dist":
        (b.source / "src" / template).rename(b.source / "src" / template.rpartition(".")[0])
    parts = """auto_possess chartables chkdint compile compile_class context error extuni find_bracket jit_compile match match_data newline
        ord2utf pattern_info script_run string_utils study tables ucd valid_utf xclass""".split()
    b.compile("pcre2-8", " ".join(f"src/pcre2_{part}.c" for part in parts),
              "-DHAVE_CONFIG_H", "-DHAVE_MEMMOVE", "-DPCRE2_CODE_UNIT_WIDTH=8", "-DPCRE2_STATIC", "-DSUPPORT_UNICODE")
    b.install("include", "src/pcre2.h")
    b.describe("libpcre2-8", "-lpcre2-8")


def librdkafka(b):
    """WITH_SASL would need Cyrus SASL, which adds only Kerberos. PLAIN, SCRAM and OAUTHBEARER are librdkafka's own."""
    # The setting builtin.features names Kerberos if this macro is defined at all, even as 0.
    template = b.source / "packaging/cmake/config.h.in"
    template.write_text(template.read_text().replace("#cmakedefine01 WITH_SASL_CYRUS", "#cmakedefine WITH_SASL_CYRUS 1"))
    b.cmake("rdkafka", RDKAFKA_BUILD_STATIC="ON", RDKAFKA_BUILD_EXAMPLES="OFF", RDKAFKA_BUILD_TESTS="OFF", WITH_SSL="ON", WITH_ZLIB="ON",
            WITH_ZSTD="ON", ENABLE_LZ4_EXT="ON", WITH_CURL="OFF", WITH_PLUGINS="OFF", WITH_SASL="OFF", WITH_SASL_SCRAM="ON",
            WITH_SASL_OAUTHBEARER="ON")
    b.install("lib", "out/src/librdkafka.a")
    b.install("include/librdkafka", "src/rdkafka.h")
    b.describe("rdkafka", "-lrdkafka")


def nghttp2(b):
    b.cmake("nghttp2_static", ENABLE_LIB_ONLY="ON", BUILD_STATIC_LIBS="ON", BUILD_SHARED_LIBS="OFF", BUILD_TESTING="OFF", ENABLE_DOC="OFF")
    b.install("lib", "out/lib/libnghttp2.a")
    b.install("include/nghttp2", "lib/includes/nghttp2/nghttp2.h", "out/lib/includes/nghttp2/nghttp2ver.h")
    b.describe("libnghttp2", "-lnghttp2")


def sqlite(b):
    """make joins the sources into one file, with programs that run on this computer."""
    b.make("-f", "Makefile.linux-gcc", "TOP=.", "BCC=cc", "OPTS=", "sqlite3.c")
    b.compile("sqlite3", "sqlite3.c", "-DSQLITE_OMIT_LOAD_EXTENSION", "-DSQLITE_OMIT_JSON", "-DSQLITE_OMIT_DEPRECATED", "-DHAVE_USLEEP",
              "-DSQLITE_ENABLE_LOCKING_STYLE=0")
    b.install("include", "sqlite3.h")
    b.describe("sqlite3", "-lsqlite3")


def ncurses(b):
    """Only libtinfo, with which libedit reads the system's description of the terminal."""
    # On macOS this file would take the speeds of old serial terminals from sys/ttydev.h, which doesn't come with zig.
    speeds = b.source / "ncurses/tinfo/lib_baudrate.c"
    speeds.write_text(speeds.read_text().replace("defined(__APPLE__)", "0"))
    b.configure("--with-termlib", "--disable-widec", "--with-build-cc=cc", "--with-default-terminfo-dir=/usr/share/terminfo",
                "--with-terminfo-dirs=/etc/terminfo:/lib/terminfo:/usr/share/terminfo",
                *[f"--without-{part}" for part in "shared debug cxx cxx-binding ada manpages progs tests gpm dlsym".split()])
    b.make("-C", "include")
    b.make("-C", "ncurses", "../lib/libtinfo.a")
    b.install("lib", "lib/libtinfo.a")
    b.install("include", "include/termcap.h", "include/ncurses_dll.h")


def libedit(b):
    b.configure("--disable-shared", "--disable-examples", "--disable-dependency-tracking", "CPPFLAGS=-DHAVE_WCSDUP")
    b.make("-C", "src")
    b.install("lib", "src/.libs/libedit.a")
    b.install("include", "src/histedit.h")
    b.describe("libedit", "-ledit -ltinfo")
