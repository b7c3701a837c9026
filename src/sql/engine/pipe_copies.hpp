#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>

namespace moldau::sql::duck {

/// Whether the path can be read only once.
[[nodiscard]] bool is_pipe(const std::string& path);

/// Copies pipes into files, because a file is read once for its types and once for its rows.
class pipe_copies {
 public:
  /// The folder's owner removes the copies.
  explicit pipe_copies(std::string folder) : folder_(std::move(folder)) {}

  /// The path of a pipe's copy. Any other path is returned as it is.
  [[nodiscard]] std::string to_file(const std::string& path);
  /// Replaces the copies' paths in a message with those of their pipes.
  void restore_names(std::string& message) const;
  [[nodiscard]] bool has_pipes() const;
  /// The next statement reads its pipes anew.
  void finish_statement() { copies_.clear(); }
  /// A path for a changed copy of a file. Empty if there is no folder.
  [[nodiscard]] std::string name_copy(const std::string& path);

 private:
  std::string folder_;
  std::size_t count_ = 0;
  std::map<std::string, std::string> copies_;
};

}  // namespace moldau::sql::duck
