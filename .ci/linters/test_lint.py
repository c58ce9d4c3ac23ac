"""Tests of `.ci/lint` in a temporary repository: each tool rejects a faulty new file and accepts an exempt one."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
UNTYPED_PYTHON = "def same(value):\n    return value\n"
UNTYPED_JAVASCRIPT = "export const same = (value) => value;\n"
# Each check with a file that it rejects.
FAULTY = {
    "ruff": ("tests/script", "#!/usr/bin/env python3\nprint(undefined)\n"),
    "ruff-format": ("tests/spaces.py", "print( 1 )\n"),
    "mypy": ("tool/untyped.py", UNTYPED_PYTHON),
    "shellcheck": ("tool/library", "#!/usr/bin/env bash\necho $1\n"),
    "gofmt": ("go/spaces.go", "package   tool\n"),
    "go-vet": ("go/assign.go", "package tool\n\nfunc Same(n int) int {\n\tn = n\n\treturn n\n}\n"),
    "eslint": ("tests/undefined.js", "missing();\n"),
    "prettier": ("tests/spaces.js", "console.log( 1 )\n"),
    "tsc": ("tool/untyped.js", UNTYPED_JAVASCRIPT),
}
# New files that use the faulty ones, tests without types, and an ignored file.
CORRECT = {
    "tool/user.py": "from untyped import same\n\n\ndef one() -> int:\n    return same(1)\n",
    "tool/user.sh": '#!/usr/bin/env bash\n. "$(dirname "$0")/library"\n',
    "go/user.go": "package tool\n\nvar One = Same(1)\n",
    "go/go.mod": "module chronik.test/tool\n\ngo 1.26\n",
    "tool/user.js": 'import { same } from "./untyped.js";\n\nprocess.exit(same(0));\n',
    "tests/untyped.py": UNTYPED_PYTHON,
    "tests/untyped.js": UNTYPED_JAVASCRIPT,
    ".gitignore": "/.ci\n/ignored.py\n",
    "ignored.py": "print(undefined)\n",
}


class Lint(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(["git", "init", "--quiet", self.root], check=True)
        shutil.copytree(ROOT / ".ci", self.root / ".ci")
        project = "tests/console/tsconfig.json"
        for path, text in [*FAULTY.values(), *CORRECT.items(), (project, (ROOT / project).read_text())]:
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(text)
            (self.root / path).chmod(0o755 if text.startswith("#!") else 0o644)

    def lint(self, exempt: list[str], checks: list[str]) -> subprocess.CompletedProcess[str]:
        (self.root / ".ci/linters/exempt.txt").write_text("\n".join(exempt))
        command = [str(self.root / ".ci/lint"), *checks]
        return subprocess.run(command, check=False, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def test_faulty_new_files_fail(self) -> None:
        result = self.lint([], list(FAULTY))
        self.assertEqual(result.returncode, 1)
        for check, (path, _) in FAULTY.items():
            self.assertIn(f"FAILED {check}\n", result.stdout)
            self.assertIn(path, result.stdout)

    def test_exempt_files_and_their_users_pass(self) -> None:
        result = self.lint([path for path, _ in FAULTY.values()], list(FAULTY))
        self.assertEqual(result.returncode, 0, result.stdout)

    def test_format_corrects_new_files(self) -> None:
        self.assertEqual(self.lint([], ["--format"]).returncode, 0)

        result = self.lint([], ["ruff-format", "gofmt", "prettier"])
        self.assertEqual(result.returncode, 0, result.stdout)

    def test_format_keeps_exempt_files_templates_and_casts(self) -> None:
        page = "const page = /** @type {Node} */ (html`<p   class='a'>one   <b>two</b></p>`);\n"
        (self.root / "tests/page.js").write_text(page)

        result = self.lint([path for path, _ in FAULTY.values()], ["--format"])
        self.assertEqual(result.returncode, 0, result.stdout)
        for path, text in [*FAULTY.values(), ("tests/page.js", page)]:
            self.assertEqual((self.root / path).read_text(), text)

    def test_exemption_of_a_missing_file_fails(self) -> None:
        result = self.lint(["gone.py"], ["exemptions"])
        self.assertEqual(result.returncode, 1)
        self.assertIn("gone.py does not exist", result.stdout)


if __name__ == "__main__":
    unittest.main()
