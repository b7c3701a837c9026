#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "log_file.hpp"

namespace moldau::connectors::file {

/// The files that one task reads.
struct file_selection {
  struct pattern {
    std::string text;
    /// The connector has never run with this pattern.
    bool is_new = false;
  };
  std::vector<pattern> patterns;
  /// The one pattern is a plain path (`file`), without wildcards.
  bool is_literal = false;
  std::size_t task_index = 0;
  std::size_t task_count = 1;
};

struct listed_file {
  std::string path;
  file_status status;
  /// A pattern matches its own name. Otherwise it is listed because one matches a name that it had before rotation.
  bool is_selected = false;
  /// The paths that it may have had before rotation, and that a pattern matches; longest first.
  std::vector<std::string> originals = {};
  /// One of `originals` is its name without a suffix, as "app.log" is for "app.log.1".
  bool has_rotation_suffix = false;
  /// Only new patterns match it.
  bool is_of_new_pattern = true;
};

struct file_listing {
  /// Rotated files first, and older ones before newer ones.
  std::vector<listed_file> files;
  /// A sentence for each folder or file that exists but can't be examined.
  std::vector<std::string> problems;
};

[[nodiscard]] file_listing list_files(const file_selection& selection);

struct missing_files_reason {
  /// Empty if any task has a file.
  std::string text = {};
  /// A folder is missing or unreadable. One that is merely empty may be waiting for its first export.
  bool is_fault = false;
};

[[nodiscard]] missing_files_reason describe_missing_files(file_selection selection);

/// Returns the path of the regular file with this inode beside `path` or its link's target, or an empty string.
[[nodiscard]] std::string find_inode_near(const std::string& path, std::int64_t inode);

/// The part of `path` after its last slash.
[[nodiscard]] std::string_view name_in(std::string_view path);

}  // namespace moldau::connectors::file
