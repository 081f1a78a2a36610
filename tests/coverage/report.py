"""report.py BUILD: prints how many lines and functions of each folder the tests have run, by the .gcda files in BUILD.
It also writes each source to BUILD/annotated, with a count before each line. ##### marks a line that never ran."""
import collections
import json
import pathlib
import shutil
import subprocess
import sys


def read_counts(build):
    """Returns two maps from a source to its counts: by line, and by function. A header counts in every file that includes it."""
    lines, functions = collections.defaultdict(collections.Counter), collections.defaultdict(collections.Counter)
    notes = [path for path in build.rglob("*.gcno") if path.relative_to(build).with_suffix(".c").exists()]
    # gcov complains about each source that no program has linked, and rightly counts its lines as never run.
    gcov = subprocess.run(["gcov", "--json-format", "--stdout", *notes], check=True, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    for unit in gcov.stdout.splitlines():
        for source in json.loads(unit)["files"]:
            path = pathlib.Path(source["file"])
            if not path.is_absolute() and path.parts[0] != "build":
                for line in source["lines"]:
                    lines[path][line["line_number"]] += max(line["count"], 0)
                for function in source["functions"]:
                    functions[path][function["name"]] += function["execution_count"]
    return lines, functions


def annotate(source, counts, to):
    to.parent.mkdir(parents=True, exist_ok=True)
    with to.open("w") as out:
        for number, text in enumerate(source.read_text().splitlines(), 1):
            count = (counts[number] or "#####") if number in counts else ""
            print(f"{count:>11} {number:>4} | {text}", file=out)


def summarize(counts_by_source, folder):
    counts = [count for source, of_source in counts_by_source.items() if folder in source.parents for count in of_source.values()]
    missed = counts.count(0)
    return f"{len(counts):>10} {missed:>7} {100 - 100 * missed / len(counts):>6.1f}%"


def main(build):
    lines, functions = read_counts(build)
    shutil.rmtree(build / "annotated", ignore_errors=True)
    for source, counts in lines.items():
        annotate(source, counts, build / "annotated" / source)
    print(f"{'folder':<36}{'lines':>10} {'missed':>7} {'run':>7}{'functions':>10} {'missed':>7} {'run':>7}")
    for folder in sorted({folder for source in functions for folder in source.parents}):
        name = "  " * (len(folder.parts) - 1) + (str(folder) if folder.parts else "all")
        print(f"{name:<36}{summarize(lines, folder)}{summarize(functions, folder)}")
    print(f"A folder includes its subfolders. {build}/annotated has each source, with ##### before the lines that never ran.")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
