"""`./dev` on systems other than Debian 12, which are folders of mock programs here, and CMake's check of the libraries."""

import contextlib
import io
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from tools.checks import folders
from tools.compile import compilers, packages

ROOT = Path(__file__).resolve().parents[2]
DEBIAN_12 = [line[0] for line in packages.read_list("build.txt")]
DEBIAN_13 = ["libboost-dev" if name == "libboost1.81-dev" else name for name in DEBIAN_12]


class MockSystem(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bin = self.folder / "bin"
        self.bin.mkdir()
        for name in ("bash", "dirname", "readlink", "env"):
            (self.bin / name).symlink_to(shutil.which(name))
        self.enterContext(mock.patch.dict(os.environ, {"PATH": str(self.bin)}, clear=True))
        self.enterContext(mock.patch.object(packages, "SYSTEM_PREFIXES", [str(self.folder)]))

    def add_program(self, name, script=""):
        (self.bin / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.bin / name).chmod(0o755)
        return str(self.bin / name)

    def add_gcc(self, name, version, linker="LLD"):
        return self.add_program(name, f'if [ "$1" = -E ]; then echo __clang_major__ {version}; else echo {linker}; fi')

    def add_clang(self, name, version):
        return self.add_program(name, f"echo {version} 4")

    def add_build_tools(self):
        for name in ("cmake", "ninja", "pkg-config", "ccache"):
            self.add_program(name)

    def refusal(self):
        with self.assertRaises(SystemExit) as raised:
            compilers.check_programs()
        return str(raised.exception)


class Compilers(MockSystem):
    def setUp(self):
        super().setUp()
        self.add_build_tools()

    def test_the_newest_gcc_is_chosen(self):
        self.add_clang("c++", 30)
        self.add_gcc("g++", 12)
        newest = self.add_gcc("g++-16", 16)
        self.assertEqual(compilers.check_programs().path, newest)

    def test_cxx_is_honoured(self):
        self.add_gcc("g++", 17)
        mine = self.add_gcc("mine", 16)
        os.environ["CXX"] = "mine"
        self.assertEqual(compilers.check_programs().path, mine)

    def test_an_unusable_cxx_is_named_in_a_warning_and_the_default_is_used(self):
        default = self.add_gcc("g++", 16)
        for name, message in ((self.add_gcc("old", 15), "old is GCC 15, and moldau needs GCC 16 or later"),
                              (self.add_clang("clang++", 22), "clang++ is clang 22, and moldau needs GCC 16 or later"),
                              (self.add_program("other"), "other' isn't GCC"),
                              ("g++ -O3", "no program 'g++ -O3'. Options belong in CXXFLAGS")):
            with self.subTest(name), contextlib.redirect_stderr(io.StringIO()) as warning:
                os.environ["CXX"] = name
                self.assertEqual(compilers.check_programs().path, default)
                self.assertIn(message, warning.getvalue())

    def test_a_compiler_without_lld_is_refused(self):
        self.add_gcc("g++", 16, linker="")
        self.assertEqual(self.refusal().splitlines()[1:], ["  lld"])

    def test_a_build_folder_of_clang_starts_afresh_unless_it_is_the_fuzzers(self):
        gcc, clang = self.add_gcc("g++", 16), self.add_clang(compilers.FUZZ_COMPILER, 22)
        (self.folder / "CMakePresets.json").touch()
        for preset, expected in (("release", [f"-DCMAKE_CXX_COMPILER={gcc}", "--fresh"]),
                                 ("fuzz", [f"-DCMAKE_CXX_COMPILER={clang}"])):
            build = self.folder / "build" / preset
            build.mkdir(parents=True)
            (build / "build.ninja").touch()
            (build / "CMakeCache.txt").write_text(
                f"CMAKE_HOME_DIRECTORY:INTERNAL={self.folder}\nCMAKE_CXX_COMPILER:STRING={clang}\n")
            self.assertEqual(folders.configure_command(self.folder, preset, with_tests=False)[3:], expected)

    def test_a_changed_preset_keeps_the_tests_on(self):
        compiler = self.add_gcc("g++", 16)
        build = self.folder / "build/release"
        build.mkdir(parents=True)
        (build / "CMakeCache.txt").write_text(f"CMAKE_HOME_DIRECTORY:INTERNAL={self.folder}\nMOLDAU_TESTS:BOOL=ON\n"
                                              f"CMAKE_CXX_COMPILER:STRING={compiler}\n")
        for name in ("build.ninja", "presets.json", "tests.jsonl"):
            (build / name).touch()
        (self.folder / "CMakePresets.json").write_text("changed")
        self.assertIn("-DMOLDAU_TESTS=ON", folders.configure_command(self.folder, "release", with_tests=True))

    def test_a_build_folder_keeps_its_compiler_until_cxx_names_another(self):
        tested, other = self.add_gcc("g++", 17), self.add_gcc("g++-16", 16)
        build = self.folder / "build/release"
        build.mkdir(parents=True)

        def command(cxx):
            os.environ["CXX"] = cxx
            return folders.configure_command(self.folder, "release", with_tests=False)

        self.assertEqual(command(other), ["cmake", "--preset", "release", f"-DCMAKE_CXX_COMPILER={other}"])
        (build / "CMakeCache.txt").write_text(
            f"CMAKE_HOME_DIRECTORY:INTERNAL={self.folder}\nCMAKE_CXX_COMPILER:STRING={other}\n")
        for path in (build / "build.ninja", build / "presets.json", self.folder / "CMakePresets.json"):
            path.touch()
        self.assertEqual([command(cxx)[0] for cxx in ("", other, "g++-16")], ["ninja"] * 3)
        self.assertEqual(command("g++")[3:], [f"-DCMAKE_CXX_COMPILER={tested}", "--fresh"])
        (self.folder / "CMakePresets.json").write_text("changed")
        self.assertEqual(command("")[3:], [f"-DCMAKE_CXX_COMPILER={other}"])
        os.remove(other)
        (self.bin / "ccache").unlink()
        self.assertEqual(command("")[3:], [f"-DCMAKE_CXX_COMPILER={tested}", "--fresh", "-DCMAKE_CXX_COMPILER_LAUNCHER="])

    def test_a_build_folder_gives_up_an_older_python(self):
        compiler = self.add_gcc("g++", 16)
        build = self.folder / "build/release"
        build.mkdir(parents=True)
        for path in (build / "build.ninja", build / "presets.json", self.folder / "CMakePresets.json"):
            path.touch()
        for python, is_replaced in ((self.add_program("old", "echo Python 3.9.2"), True), (sys.executable, False)):
            (build / "CMakeCache.txt").write_text(
                f"CMAKE_HOME_DIRECTORY:INTERNAL={self.folder}\nCMAKE_CXX_COMPILER:STRING={compiler}\n"
                f"_Python3_EXECUTABLE:INTERNAL={python}\n")
            command = folders.configure_command(self.folder, "release", with_tests=False)
            self.assertEqual(f"-DPython3_EXECUTABLE={sys.executable}" in command, is_replaced)

    def test_a_toolchain_file_starts_a_build_folder_afresh(self):
        compiler = self.add_gcc("g++", 16)
        build = self.folder / "build/release"
        build.mkdir(parents=True)
        cache = f"CMAKE_HOME_DIRECTORY:INTERNAL={self.folder}\nCMAKE_CXX_COMPILER:STRING={compiler}\n"
        for path in (build / "build.ninja", build / "presets.json", self.folder / "CMakePresets.json"):
            path.touch()
        os.environ["CMAKE_TOOLCHAIN_FILE"] = "/conda.cmake"
        for line, is_fresh in (("", True), ("CMAKE_TOOLCHAIN_FILE:FILEPATH=/conda.cmake\n", False)):
            (build / "CMakeCache.txt").write_text(cache + line)
            self.assertEqual("--fresh" in folders.configure_command(self.folder, "release", with_tests=False), is_fresh)


class Packages(MockSystem):
    def choose(self, offered, installed=()):
        self.add_program("dpkg-query", "".join(f"echo {name} installed\n" for name in installed))
        listed = ["cmake", *offered] if offered else []
        self.add_program("apt-cache", "".join(f"echo ' {name} | 1.0 | mirror'\n" for name in listed))
        return packages.choose(packages.build_packages())

    def add_boost(self, version, prefix="."):
        header = self.folder / prefix / "include/boost/version.hpp"
        header.parent.mkdir(parents=True)
        header.write_text(f"#define BOOST_VERSION {version}\n")

    def test_each_release_gets_its_own_names(self):
        self.assertEqual(self.choose([*DEBIAN_12, "libboost-dev"]), DEBIAN_12)
        self.assertEqual(self.choose(DEBIAN_13), DEBIAN_13)

    def test_a_complete_system_needs_nothing(self):
        self.add_boost(108300)
        self.assertEqual(self.choose(DEBIAN_13, installed=DEBIAN_13), [])

    def test_an_old_boost_is_replaced(self):
        self.add_boost(107400)
        self.assertEqual(self.choose([*DEBIAN_12, "libboost-dev"], installed=DEBIAN_13), ["libboost1.81-dev"])

    def test_a_boost_of_the_users_is_taken(self):
        self.add_boost(109000, "mine")
        os.environ["BOOST_ROOT"] = str(self.folder / "mine")
        self.assertEqual(set(DEBIAN_12) - set(self.choose(DEBIAN_12)), {"libboost1.81-dev"})

    def test_a_package_that_apt_lacks_is_named_and_the_rest_is_installed(self):
        offered = [name for name in DEBIAN_12 if name != "libisal-dev"]
        with mock.patch("sys.stderr") as stderr:
            self.assertEqual(self.choose(offered), offered)
        self.assertIn("apt offers no package libisal-dev", str(stderr.mock_calls))

    def test_everything_is_missing_before_the_first_update(self):
        self.assertEqual(self.choose([]), DEBIAN_12)


class WithoutApt(MockSystem):
    def up(self):
        checkout = self.folder / "checkout"
        shutil.copytree(ROOT / "tools", checkout / "tools")
        done = subprocess.run([shutil.copy(ROOT / "dev", checkout), "up"], capture_output=True, text=True, timeout=60,
                              check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        return done.stderr

    def test_all_missing_programs_are_named(self):
        (self.bin / "python3").symlink_to(sys.executable)
        self.add_program("ninja")
        old = self.add_gcc("g++", 12)
        self.assertEqual(self.up().splitlines(), [
            "dev: the build needs programs that aren't on the PATH:", "  cmake", "  pkg-config",
            f"  GCC 16 or later; {old} is GCC 12", "  lld"])

    def test_a_missing_python_is_named(self):
        self.assertIn("needs Python 3.15 or later, and the PATH has none", self.up())

    def test_an_old_python_is_named_with_the_remedy(self):
        self.add_program("python3", '[ "$1" = --version ] && echo Python 3.11.2')
        self.assertIn("the PATH has Python 3.11.2. Install it, or put micromamba on the PATH", self.up())


class Conda(MockSystem):
    """The real script chooses the toolchain. The installers and the build only say that they ran."""

    def setUp(self):
        super().setUp()
        self.checkout = self.folder / "checkout"
        files = {"tools/conda/programs.sh": "#!/bin/sh\necho programs\n", "tools/conda/libraries.py": "print('libraries')",
                 "tools/compile/packages.py": "import os; print(os.environ.get('MISSING', ''))",
                 "tools/compile/toolchains.py": "",
                 "tools/compile/__main__.py": "import os; print('build', os.environ['PATH'].count('build/conda'))"}
        for name, text in files.items():
            (self.checkout / name).parent.mkdir(parents=True, exist_ok=True)
            (self.checkout / name).write_text(text)
            (self.checkout / name).chmod(0o755)
        shutil.copy(ROOT / "dev", self.checkout)
        (self.bin / "python3").symlink_to(sys.executable)
        self.add_program("micromamba")
        self.add_program("uname", "echo x86_64")
        self.add_program("id", "echo 1000")

    def add_apt(self):
        self.add_program("dpkg-query")
        self.add_program("apt-get", 'case "$*" in *install*) echo apt;; esac')

    def steps(self, **settings):
        done = subprocess.run([self.checkout / "dev", "build"], env=os.environ | settings, capture_output=True, text=True,
                              timeout=60, check=False)
        return " ".join(done.stdout.split()) if done.returncode == 0 else done.stderr

    def test_a_system_without_apt_gets_it_unless_it_has_built_with_its_own_libraries(self):
        self.assertEqual(self.steps(), "programs libraries build 1")
        self.assertEqual(self.steps(MOLDAU_CONDA="no"), "build 0")
        (self.checkout / "build/release").mkdir(parents=True)
        (self.checkout / "build/release/build.ninja").touch()
        self.assertEqual(self.steps(), "build 0")
        self.assertEqual(self.steps(MOLDAU_CONDA="yes"), "programs libraries build 1")

    def test_debian_gets_it_only_for_packages_that_the_user_cannot_install(self):
        self.add_apt()
        self.assertEqual(self.steps(), "build 0")
        self.assertEqual(self.steps(MISSING="cmake"), "programs libraries build 1")
        self.assertIn("Run: sudo apt-get install", self.steps(MISSING="cmake", MOLDAU_APT="no"))
        self.add_program("sudo", "exit 1")
        self.assertEqual(self.steps(MISSING="cmake"), "programs libraries build 1")
        self.add_program("sudo", '[ "$1" = true ] || exec "$@"')
        self.assertEqual(self.steps(MISSING="cmake"), "apt build 0")

    def test_a_checkout_keeps_it(self):
        self.add_apt()
        self.add_program("id", "echo 0")
        self.assertEqual(self.steps(MISSING="cmake"), "apt build 0")
        (self.checkout / "build/conda/programs").mkdir(parents=True)
        self.assertEqual(self.steps(MISSING="cmake"), "programs libraries build 1")

    def test_a_user_without_root_learns_of_it(self):
        self.add_apt()
        (self.bin / "micromamba").unlink()
        self.assertIn("With micromamba on the PATH", self.steps(MISSING="cmake"))


class Libraries(unittest.TestCase):
    def test_cmake_names_all_missing_libraries_and_an_old_boost(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "include/boost").mkdir(parents=True)
        (folder / "include/boost/config.hpp").touch()
        (folder / "include/boost/version.hpp").write_text(
            '#define BOOST_VERSION 107400\n#define BOOST_LIB_VERSION "1_74"\n')
        only_there = [f"-DCMAKE_FIND_ROOT_PATH_MODE_{kind}=ONLY" for kind in ("INCLUDE", "LIBRARY", "PACKAGE")]
        environment = os.environ | {"PKG_CONFIG_LIBDIR": str(folder), "CMAKE_TOOLCHAIN_FILE": ""}
        done = subprocess.run(["cmake", "--preset", "release", "-B", folder / "build", f"-DCMAKE_FIND_ROOT_PATH={folder}",
                               *only_there], cwd=ROOT, env=environment,
                              capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        for name in ("Boost 1.81 or later;", "has Boost 1.74.0", "fmt (CMake package)", "libisal (pkg-config module)",
                     "rocksdb (pkg-config module)", "RE2", "Protobuf", "xxhash.h"):
            self.assertIn(name, done.stderr)
