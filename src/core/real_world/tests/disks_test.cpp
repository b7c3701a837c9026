#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <string>
#include <vector>

#include "core/real_world/host.hpp"
#include "core/real_world/mounts.hpp"
#include "core/real_world/posix_file_system.hpp"
#include "core/real_world/quotas.hpp"
#include "core/real_world/unique_fd.hpp"
#include "core/rt/host_disks.hpp"

namespace moldau::real_world {
namespace {

class HostDisks : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(folder_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  std::string folder_ = ::testing::TempDir() + "moldau-disks-XXXXXX";
};

TEST(Quotas, RestrictADiskByTheLowerLimit) {
  constexpr capacity disk{.total = 1000, .free = 300};
  EXPECT_EQ((quota_limits{.used = 50}.restrict(disk)), disk);
  EXPECT_EQ((quota_limits{.hard = 100, .used = 60}.restrict(disk)), (capacity{100, 40}));
  EXPECT_EQ((quota_limits{.soft = 50, .hard = 100, .used = 60}.restrict(disk)), (capacity{50, 0}));
  EXPECT_EQ((quota_limits{.soft = 800, .used = 60}.restrict(disk)), (capacity{800, 300}));
  EXPECT_EQ((quota_limits{.hard = 100, .used = 60}.restrict({})), (capacity{100, 40}));
}

TEST(Quotas, AreAskedForOnlyOnMountsThatEnforceThem) {
  for (const char* options : {"rw,usrquota", "rw,grpquota,attr2", "rw,jqfmt=vfsv1,usrjquota=aquota.user"}) {
    EXPECT_TRUE(enforces_owner_quotas(options)) << options;
  }
  for (const char* options : {"rw", "rw,noquota", "rw,prjquota", "rw,uqnoenforce"}) {
    EXPECT_FALSE(enforces_owner_quotas(options)) << options;
  }
}

TEST_F(HostDisks, ABlockedCallIsListedAndHoldsUpOnlyItsWorkerGroup) {
  // Opening a pipe blocks until it has a writer.
  const std::string pipe = folder_ + "/pipe";
  ASSERT_EQ(::mkfifo(pipe.c_str(), 0600), 0);
  host all({.cores = 1, .workers = 1});
  rt::world& world = all.core(0);
  rt::host_disks& disks = rt::host_disks::of(world);
  std::vector<rt::pending_file_call> pending;
  world.post([&] {
    disks.add_worker_group().run([&] { EXPECT_TRUE(world.files().open(pipe, rt::open_mode::read)); }, world,
                                 [&] { all.stop(); });
    disks.add_worker_group().run(
        [&] {
          while (pending.empty()) pending = disks.pending_file_calls();
          EXPECT_TRUE(unique_fd(::open(pipe.c_str(), O_WRONLY | O_CLOEXEC)));
        },
        world, [] {});
  });
  all.run();
  ASSERT_EQ(pending.size(), 1U);
  EXPECT_EQ(pending[0].operation, "open");
  EXPECT_EQ(pending[0].path, pipe);
  EXPECT_TRUE(disks.pending_file_calls().empty());
}

TEST_F(HostDisks, RemovingAFolderFollowsNoLink) {
  namespace fs = std::filesystem;
  fs::create_directories(folder_ + "/kept/inner");
  fs::create_directories(folder_ + "/gone/inner");
  fs::create_directory_symlink(folder_ + "/kept", folder_ + "/gone/inner/link");
  fs::create_symlink(folder_ + "/nowhere", folder_ + "/gone/dangling");
  EXPECT_TRUE(posix_file_system().remove_all(folder_ + "/gone"));
  EXPECT_FALSE(fs::exists(folder_ + "/gone"));
  EXPECT_TRUE(fs::exists(folder_ + "/kept/inner"));
}

TEST_F(HostDisks, PathsOfOneFileSystemHaveOneId) {
  std::filesystem::create_directory(folder_ + "/inner");
  EXPECT_NE(read_file_system_info(folder_).id, "");
  EXPECT_EQ(read_file_system_info(folder_).id, read_file_system_info(folder_ + "/inner").id);
  EXPECT_NE(read_file_system_info(folder_).id, read_file_system_info("/proc").id);
  EXPECT_EQ(read_file_system_info(folder_ + "/missing").id, "");
}

TEST(Mounts, AreClassifiedByTypeOptionsAndJournal) {
  constexpr std::string_view mountinfo =
      "21 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n"
      "2 21 8:17 / /a\\040b rw - ext4 /dev/sdb1 rw,nobarrier\n"
      "3 21 0:40 / /z rw shared:2 master:1 - zfs tank/kafka rw,xattr\n"
      "4 21 0:41 / /m rw - tmpfs  rw,size=4k\n";
  const auto classify = [&](std::string_view id, std::string_view journal_task) {
    return classify_mount(find_mount(mountinfo, id).value(), journal_task);
  };
  EXPECT_EQ(classify("21", "312\n").id, "8:1");
  EXPECT_EQ(classify("21", "312\n").weakness, "");
  EXPECT_EQ(classify("21", "").weakness, "");
  EXPECT_EQ(classify("21", "<none>\n").weakness, "ext4 without a journal");
  EXPECT_EQ(classify("2", "312\n").weakness, "ext4 with the mount option nobarrier");
  EXPECT_EQ(classify("3", "").id, "zfs:tank");
  EXPECT_EQ(classify("4", "").weakness, "tmpfs, which keeps its files in memory");
  EXPECT_FALSE(find_mount(mountinfo, "1"));
}

}  // namespace
}  // namespace moldau::real_world
