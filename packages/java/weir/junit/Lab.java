package weir.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A running {@code weir lab run}. That command removes its nodes and its directory when its stdin closes, so at the latest with the JVM. */
final class Lab {
    /** A lab without nodes, whose directory holds the program from the jar until the JVM ends. */
    private static Lab unpacked;

    private final String program;
    private final Process process;
    private final String ready;

    private Lab(String program, List<String> flags) throws IOException {
        this.program = program;
        ProcessBuilder builder = new ProcessBuilder(program, "lab", "run", "--json");
        builder.command().addAll(flags);
        builder.environment().put("TMPDIR", System.getProperty("java.io.tmpdir"));
        process = builder.start();
        ready = process.inputReader(UTF_8).readLine();
        if (ready == null) {
            throw new IllegalStateException(read(process.getErrorStream()));
        }
    }

    static Lab start(List<String> flags) {
        try {
            return new Lab(findProgram(), flags);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns a member of the JSON object that the command has printed. All members are strings. */
    String get(String name) {
        Matcher member = Pattern.compile("\"" + name + "\":\"((?:[^\"\\\\]|\\\\.)*)\"").matcher(ready);
        if (!member.find()) {
            throw new IllegalStateException(program + " has printed no " + name + ": " + ready);
        }
        return member.group(1).replaceAll("\\\\(.)", "$1");
    }

    /** Runs another command of {@code weir lab} for this cluster, and returns its output. */
    String command(String... words) {
        List<String> command = new ArrayList<>(List.of(program, "lab"));
        command.addAll(List.of(words));
        command.add("--dir=" + get("dir"));
        try {
            Process other = new ProcessBuilder(command).redirectErrorStream(true).start();
            return finish(other, other.getInputStream());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void stop() {
        try {
            finish(process, process.getErrorStream());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Closes stdin, and waits for the end even if a test's timeout has interrupted this thread. */
    private static String finish(Process process, InputStream output) throws IOException {
        process.getOutputStream().close();
        String text = read(output);
        if (process.onExit().join().exitValue() != 0) {
            throw new IllegalStateException(text);
        }
        return text;
    }

    private static String read(InputStream stream) throws IOException {
        return new String(stream.readAllBytes(), UTF_8);
    }

    private static synchronized String findProgram() throws IOException {
        String given = System.getenv("WEIR");
        if (given != null && !given.isEmpty()) {
            return given;
        }
        if (unpacked == null) {
            unpacked = unpack();
        }
        return Path.of(unpacked.get("dir"), "weir").toString();
    }

    private static Lab unpack() throws IOException {
        String system = System.getProperty("os.name").toLowerCase(Locale.ROOT).replace("mac os x", "macos");
        String platform = system + "-" + System.getProperty("os.arch").replace("x86_64", "amd64").replace("aarch64", "arm64");
        Path program = Files.createTempFile("weir-", "", PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        try (InputStream packed = Lab.class.getResourceAsStream(platform + "/bin/weir")) {
            if (packed == null) {
                throw new IllegalStateException("this jar has no weir for " + platform + "; set WEIR to the path of an installed weir");
            }
            Files.write(program, packed.readAllBytes());
            Lab lab = new Lab(program.toString(), List.of("--nodes=0"));
            Files.move(program, Path.of(lab.get("dir"), "weir"));
            return lab;
        } finally {
            Files.deleteIfExists(program);
        }
    }
}
