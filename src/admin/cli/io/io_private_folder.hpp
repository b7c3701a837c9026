#pragma once

#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>

namespace moldau::cli::io {

/// A temporary folder that only this user can read. The destructor removes it.
class private_folder {
 public:
  explicit private_folder(const std::string& prefix) {
    std::error_code failed;
    path_ = std::filesystem::temp_directory_path(failed) / (prefix + "XXXXXX");
    if (failed || mkdtemp(path_.data()) == nullptr) path_.clear();
  }
  private_folder(const private_folder&) = delete;
  private_folder& operator=(const private_folder&) = delete;
  ~private_folder() { remove(); }

  /// Empty if the folder couldn't be created.
  [[nodiscard]] const std::string& path() const { return path_; }

  void remove() const {
    std::error_code failed;
    if (!path_.empty()) std::filesystem::remove_all(path_, failed);
  }

 private:
  std::string path_;
};

}  // namespace moldau::cli::io
