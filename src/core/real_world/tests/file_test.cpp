#include <fcntl.h>
#include <linux/magic.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <fstream>

#include "core/real_world/posix_file.hpp"
#include "core/real_world/posix_file_system.hpp"
#include "core/real_world/tests/failing_calls.hpp"
#include "core/real_world/tests/support.hpp"

namespace moldau::real_world {
namespace {

struct Files : testing::Test {
  temporary_directory where;
  posix_file_system files;

  std::string content_of(const std::string& path) {
    const auto content = files.read_file(path);
    return content ? std::string(as_text(content->view())) : content.error().message;
  }
};

struct FailingCalls : Files {
  void SetUp() override { ASSERT_TRUE(file.write_at(0, as_bytes("batch"))); }
  bool does_every_call_fail() {
    return !file.sync_data() && !file.check_earlier_writes() && !file.write_at(5, as_bytes("more")) &&
           !file.read_at(0, buffer) && !file.read_resident(0, buffer) && !file.is_resident(0, 5);
  }

  posix_file file{unique_fd(::open((where / "f").c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0600)), "segment"};
  std::array<std::byte, 5> buffer{};
};

TEST_F(FailingCalls, AFailedWritebackFailsEveryLaterCall) {
  const auto child = [&] {
    if (!fail_system_call(SYS_sync_file_range, ENOSPC)) return false;
    file.start_writeback(0, 5);
    return does_every_call_fail();
  };
  EXPECT_EQ(in_child(child), 0);
}

TEST_F(FailingCalls, AFailedReadFailsNoWriteOrSync) {
  const auto child = [&] {
    if (!fail_system_call(SYS_pread64, EIO)) return false;
    return !file.read_at(0, buffer) && file.write_at(5, as_bytes("more")) && file.sync_data();
  };
  EXPECT_EQ(in_child(child), 0);
}

TEST_F(FailingCalls, ASyncFailsOnExt4IfItsJournalIsAborted) {
  struct statfs about{};
  ASSERT_EQ(::fstatfs(file.descriptor(), &about), 0);
  const auto child = [&] {
    if (!file.sync_data() || !fail_system_call(SYS_fremovexattr, EROFS)) return false;
    return file.sync_data().has_value() == (about.f_type != EXT4_SUPER_MAGIC);
  };
  EXPECT_EQ(in_child(child), 0);
}

TEST_F(FailingCalls, OptionalCallsMayBeForbidden) {
  for (const unsigned refusal : {EPERM, ENOSYS}) {
    const auto child = [&] {
      for (const unsigned call :
           {SYS_sync_file_range, SYS_syncfs, SYS_preadv2, SYS_pwritev2, SYS_fallocate, SYS_fremovexattr}) {
        if (!fail_system_call(call, refusal)) return false;
      }
      file.start_writeback(0, 5);
      static_cast<void>(file.read_resident(0, buffer));
      return file.check_earlier_writes() && file.write_durably(5, as_bytes("more")) && file.read_at(0, buffer) &&
             file.reserve(0, 100) && !file.is_file_system_sync_useful(10'000);
    };
    EXPECT_EQ(in_child(child), 0) << refusal;
  }
}

TEST_F(Files, ReadsDoNotChangeTheAccessTime) {
  const std::string path = where / "segment";
  const auto file = files.open(path, rt::open_mode::create);
  ASSERT_TRUE(file);
  ASSERT_TRUE((*file)->write_at(0, as_bytes("batch")));
  const std::array<timespec, 2> times{timespec{.tv_sec = 1, .tv_nsec = 0}, timespec{.tv_sec = 2, .tv_nsec = 0}};
  ASSERT_EQ(::utimensat(AT_FDCWD, path.c_str(), times.data(), 0), 0);
  std::array<std::byte, 5> read{};
  ASSERT_EQ((*file)->read_at(0, read), read.size());
  struct stat about{};
  ASSERT_EQ(::stat(path.c_str(), &about), 0);
  EXPECT_EQ(about.st_atim.tv_sec, 1);
}

TEST_F(Files, KeepsFailingAfterASyncErrorThatTheKernelReportsOnce) {
  // A device can't be synced. The descriptor then becomes a regular file's, which can.
  posix_file file(unique_fd(::open("/dev/null", O_WRONLY | O_CLOEXEC)), "segment");
  ASSERT_FALSE(file.sync_data());
  const unique_fd regular(::open((where / "f").c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
  ASSERT_EQ(::dup2(regular.get(), file.descriptor()), file.descriptor());
  ASSERT_EQ(::fdatasync(file.descriptor()), 0);
  EXPECT_FALSE(file.sync_data());
  EXPECT_FALSE(file.sync());
}

TEST_F(Files, WritesDurablyAndFallsBackToThePageCacheIfADirectWriteIsRefused) {
  auto file = *files.open(where / "f", rt::open_mode::create_new);
  auto& direct = dynamic_cast<rt::direct_writes&>(*file);
  direct.bypass_cache();
  alignas(rt::direct_writes::alignment_bytes) std::array<char, rt::direct_writes::alignment_bytes> block;
  block.fill('a');
  const std::string_view text(block.data(), block.size());
  ASSERT_TRUE(direct.write_durably(0, as_bytes(text)));
  // As on a disk with larger blocks.
  ASSERT_TRUE(direct.write_durably(block.size(), as_bytes("odd")));
  EXPECT_EQ(content_of(where / "f"), std::string(text) + "odd");
}

TEST_F(Files, WritesManyPartsAndReadsThemBack) {
  auto file = *files.open(where / "f", rt::open_mode::create_new);
  std::vector<std::string> texts;
  std::string expected = "0123456789";
  for (int i = 0; i < 1500; ++i) texts.push_back(i % 5 == 0 ? "" : std::to_string(i));
  std::vector<bytes_view> parts;
  for (const auto& each : texts) {
    parts.push_back(as_bytes(each));
    expected += each;
  }
  ASSERT_TRUE(file->write_at(0, as_bytes("0123456789")));
  ASSERT_TRUE(file->write_at(10, parts));
  ASSERT_TRUE(file->sync_data());
  ASSERT_TRUE(file->sync());
  EXPECT_EQ(file->size().value_or(0), expected.size());
  EXPECT_EQ(content_of(where / "f"), expected);
}

TEST_F(Files, ReadStopsAtTheEnd) {
  auto file = *files.open(where / "f", rt::open_mode::create);
  ASSERT_TRUE(file->write_at(0, as_bytes("abc")));
  std::array<std::byte, 10> into{};
  EXPECT_EQ(file->read_at(1, into).value_or(99), 2U);
  EXPECT_EQ(file->read_at(7, into).value_or(99), 0U);
}

TEST_F(Files, TruncateCutsAndGrows) {
  auto file = *files.open(where / "f", rt::open_mode::create);
  ASSERT_TRUE(file->write_at(0, as_bytes("abcdef")));
  ASSERT_TRUE(file->truncate(2));
  ASSERT_TRUE(file->truncate(4));
  EXPECT_EQ(content_of(where / "f"), (std::string{"ab\0\0", 4}));
}

TEST_F(Files, ReservedSpaceDoesNotShow) {
  auto file = *files.open(where / "f", rt::open_mode::create);
  ASSERT_TRUE(file->reserve(0, 1 << 20));
  EXPECT_EQ(file->size().value_or(99), 0U);
}

TEST_F(Files, OpenModesSayWhatTheyMean) {
  EXPECT_EQ(files.open(where / "f", rt::open_mode::read).error().code, errc::not_found);
  EXPECT_EQ(files.open(where / "f", rt::open_mode::write).error().code, errc::not_found);
  ASSERT_TRUE((*files.open(where / "f", rt::open_mode::create_new))->write_at(0, as_bytes("x")));
  EXPECT_EQ(files.open(where / "f", rt::open_mode::create_new).error().code, errc::already_exists);
  EXPECT_EQ((*files.open(where / "f", rt::open_mode::create))->size().value_or(99), 1U);
  EXPECT_FALSE((*files.open(where / "f", rt::open_mode::read))->write_at(0, as_bytes("y")));
  EXPECT_EQ((*files.open(where / "f", rt::open_mode::create_empty))->size().value_or(99), 0U);
}

TEST_F(Files, WrittenRangeIsResidentAndReadsWithoutWaiting) {
  auto file = *files.open(where / "f", rt::open_mode::create);
  const std::string content(100'000, 'r');
  ASSERT_TRUE(file->write_at(0, as_bytes(content)));
  file->make_resident(0, content.size());
  EXPECT_TRUE(file->is_resident(5000, 90'000));
  std::array<std::byte, 100> into{};
  EXPECT_EQ(file->read_resident(50'000, into).value_or(0), 100U);
  EXPECT_EQ(into[99], std::byte{'r'});
}

TEST_F(Files, RangeDroppedFromTheCacheIsNotReadUntilBroughtIn) {
  auto file = *files.open(where / "f", rt::open_mode::create);
  const std::string content(1 << 20, 'r');
  ASSERT_TRUE(file->write_at(0, as_bytes(content)));
  ASSERT_TRUE(file->sync());
  const int fd = ::open((where / "f").c_str(), O_RDONLY | O_CLOEXEC);
  ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  ::close(fd);
  // A file system in memory drops nothing; then this is the test above once more.
  const bool kept = file->is_resident(500'000, 100);
  std::array<std::byte, 100> into{};
  // The read starts the kernel's read-ahead. A virtual disk can complete that at once, and then the read succeeds.
  if (const auto before = file->read_resident(500'000, into)) {
    EXPECT_EQ(*before, 100U);
    EXPECT_EQ(into[99], std::byte{'r'});
  } else {
    EXPECT_EQ(before.error().code, errc::would_block);
    EXPECT_FALSE(kept);
  }
  into = {};
  file->make_resident(0, content.size());
  EXPECT_TRUE(file->is_resident(0, content.size()));
  EXPECT_EQ(file->read_resident(500'000, into).value_or(0), 100U);
  EXPECT_EQ(into[99], std::byte{'r'});
}

TEST_F(Files, MemoryFileSystemIsAlwaysResident) {
  posix_file_system shm;
  const std::string path = "/dev/shm/moldau-test-" + std::to_string(::getpid());
  auto opened = shm.open(path, rt::open_mode::create);
  ASSERT_TRUE(opened) << opened.error().message;
  ASSERT_TRUE((*opened)->write_at(0, as_bytes("abc")));
  std::array<std::byte, 3> into{};
  EXPECT_EQ((*opened)->read_resident(0, into).value_or(0), 3U);
  EXPECT_TRUE((*opened)->is_resident(0, 3));
  ASSERT_TRUE(shm.remove(path));
}

TEST_F(Files, FullDiskIsToldFromOtherErrorsWithThePath) {
  auto full = files.open("/dev/full", rt::open_mode::write);
  ASSERT_TRUE(full);
  const auto outcome = (*full)->write_at(0, as_bytes("x"));
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().code, errc::disk_full);
  EXPECT_EQ(outcome.error().message, "cannot write /dev/full: No space left on device");
}

TEST_F(Files, DirectoryWithoutPermissionRefusesWithTheSystemsWords) {
  ASSERT_EQ(::chmod(where.path().c_str(), 0555), 0);
  const int status = in_child([&] {
    // Root may do anything, so be nobody.
    if (::getuid() == 0 && ::setuid(65534) != 0) return false;
    const auto outcome = files.open(where / "f", rt::open_mode::create_new);
    return !outcome && outcome.error().code == errc::io_error &&
           outcome.error().message == "cannot create " + (where / "f") + ": Permission denied";
  });
  EXPECT_EQ(status, 0);
}

TEST_F(Files, WantOfDescriptorsIsNoErrorOfTheDisk) {
  ASSERT_TRUE(files.open(where / "f", rt::open_mode::create));
  const int status = in_child([&] {
    const rlimit none{.rlim_cur = 0, .rlim_max = 0};
    if (::setrlimit(RLIMIT_NOFILE, &none) != 0) return false;
    const auto outcome = files.open(where / "f", rt::open_mode::write);
    return !outcome && outcome.error().code == errc::would_block &&
           outcome.error().message == "cannot open " + (where / "f") + ": Too many open files (ulimit -n is 0)";
  });
  EXPECT_EQ(status, 0);
}

TEST_F(Files, ListsSortedWithSizesAndTimes) {
  ASSERT_TRUE(files.make_directories(where / "b/c"));
  ASSERT_TRUE(files.make_directories(where / "b/c"));
  ASSERT_TRUE((*files.open(where / "a", rt::open_mode::create))->write_at(0, as_bytes("12345")));
  const auto entries = files.list(where.path());
  ASSERT_TRUE(entries);
  ASSERT_EQ(entries->size(), 2U);
  EXPECT_EQ(entries->at(0).name, "a");
  EXPECT_EQ(entries->at(0).size_bytes, 5U);
  EXPECT_FALSE(entries->at(0).is_directory);
  EXPECT_GT(entries->at(0).modified_ms, 1'600'000'000'000);
  EXPECT_EQ(entries->at(1).name, "b");
  EXPECT_TRUE(entries->at(1).is_directory);
  EXPECT_EQ(files.list(where / "none").error().code, errc::not_found);
}

TEST_F(Files, RenamesReplacingAndRemoves) {
  ASSERT_TRUE(files.write_file_atomically(where / "a", as_bytes("new")));
  ASSERT_TRUE(files.write_file_atomically(where / "b", as_bytes("old")));
  ASSERT_TRUE(files.rename(where / "a", where / "b"));
  ASSERT_TRUE(files.sync_directory(where.path()));
  EXPECT_FALSE(files.exists(where / "a"));
  EXPECT_EQ(content_of(where / "b"), "new");
  EXPECT_TRUE(files.remove(where / "b"));
  EXPECT_EQ(files.remove(where / "b").error().code, errc::not_found);
  ASSERT_TRUE(files.make_directories(where / "d/e"));
  EXPECT_FALSE(files.remove(where / "d"));
  EXPECT_TRUE(files.remove_all(where / "d"));
  EXPECT_TRUE(files.remove_all(where / "d"));
  EXPECT_FALSE(files.exists(where / "d"));
}

TEST_F(Files, LockExcludesASecondOneOfThisProcessUntilItIsDropped) {
  auto first = files.lock(where / ".lock");
  ASSERT_TRUE(first);
  EXPECT_EQ(files.lock(where / ".lock").error().code, errc::locked);
  // Opening and closing the file elsewhere must not lose it, as it would a record lock.
  EXPECT_TRUE(files.read_file(where / ".lock"));
  EXPECT_EQ(files.lock(where / ".lock").error().code, errc::locked);
  first->reset();
  EXPECT_TRUE(files.lock(where / ".lock"));
}

TEST_F(Files, LockAndJavasRecordLockExcludeEachOther) {
  const std::string path = where / ".lock";
  const auto take_record_lock = [&](int fd) {
    struct flock whole{};
    whole.l_type = F_WRLCK;
    whole.l_whence = SEEK_SET;
    return ::fcntl(fd, F_SETLK, &whole) == 0;
  };
  {
    auto ours = files.lock(path);
    ASSERT_TRUE(ours);
    EXPECT_NE(in_child([&] { return take_record_lock(::open(path.c_str(), O_RDWR)); }), 0);
  }
  const int fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  ASSERT_TRUE(take_record_lock(fd));
  EXPECT_EQ(in_child([&] { return files.lock(path).has_value(); }), 1 << 8);
  ::close(fd);
}

TEST_F(Files, TellsTheSpaceOfAFileSystem) {
  const auto space = files.space_of(where.path());
  ASSERT_TRUE(space);
  EXPECT_GT(space->total_bytes, space->usable_bytes);
  EXPECT_GT(space->usable_bytes, 0U);
}

TEST_F(Files, ReadFileRefusesOneThatIsLargerThanAllowed) {
  ASSERT_TRUE(files.write_file_atomically(where / "f", as_bytes("123456")));
  EXPECT_EQ(files.read_file(where / "f", 5).error().code, errc::malformed);
}

}  // namespace
}  // namespace moldau::real_world
