// A truncation loads its log again while the log's deletion queue is still removing files.
#include "server/storage/folder_scan.hpp"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/storage/file_names.hpp"
#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {
namespace {

/// Removes one file just after a folder has been listed, as another thread may.
class racing_file_system final : public rt::file_system {
 public:
  racing_file_system(rt::file_system& real, std::string vanishing) : real_(real), vanishing_(std::move(vanishing)) {}

  result<std::vector<rt::directory_entry>> list(const std::string& directory) override {
    auto entries = real_.list(directory);
    MOLDAU_TRY(real_.remove_all(vanishing_));
    return entries;
  }
  result<std::unique_ptr<rt::file>> open(const std::string& path, rt::open_mode mode) override {
    return real_.open(path, mode);
  }
  bool exists(const std::string& path) override { return real_.exists(path); }
  result<void> make_directories(const std::string& path) override { return real_.make_directories(path); }
  result<void> rename(const std::string& from, const std::string& to) override { return real_.rename(from, to); }
  result<void> remove(const std::string& path) override { return real_.remove(path); }
  result<void> remove_all(const std::string& path) override { return real_.remove_all(path); }
  result<void> sync_directory(const std::string& path) override { return real_.sync_directory(path); }
  result<std::unique_ptr<rt::file_lock>> lock(const std::string& path) override { return real_.lock(path); }
  result<space> space_of(const std::string& path) override { return real_.space_of(path); }
  open_file_count open_files() override { return real_.open_files(); }

 private:
  rt::file_system& real_;
  std::string vanishing_;
};

TEST(FolderScan, AcceptsThatADeletedSegmentIsRemovedAfterTheListing) {
  log_rig rig;
  rt::file_system& files = rig.world().files();
  const auto path_of = [](int base) { return rt::join_path("/scanned", segment_file_name(offset(base), names::log)); };
  const std::string first = path_of(0) + std::string(names::deleted);
  const std::string second = path_of(10) + std::string(names::deleted);
  ASSERT_TRUE(files.make_directories("/scanned"));
  for (const std::string& path : {first, second, path_of(20)}) ASSERT_TRUE(files.write_file_atomically(path, {}));

  racing_file_system racing(files, first);
  const result<folder_scan> scan = prepare_folder(racing, "/scanned");
  ASSERT_TRUE(scan) << scan.error().message;
  EXPECT_EQ(scan->segments.size(), 1);
  EXPECT_FALSE(files.exists(second));
}

}  // namespace
}  // namespace moldau::storage::tests
