// Pairs the positions of a log_set with the files on disk: first by inode, then by content. The files that remain are
// new.

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ranges>
#include <tuple>
#include <unordered_map>

#include "log_set.hpp"
#include "rotated_name.hpp"

namespace moldau::connectors::file {
namespace {

constexpr auto scan_interval = std::chrono::seconds(1);
/// A listing can miss a file that is being renamed, so a position outlives its file for a while.
constexpr auto lost_file_wait = std::chrono::seconds(30);

std::int64_t modified_ms(const file_status& status) {
  return status.modified_ns / 1'000'000;
}

}  // namespace

struct log_set::scan_state {
  time_point now;
  file_listing listing;
  std::unordered_multimap<std::int64_t, const listed_file*> by_inode = {};
  /// Devices and inodes of the files that have a position.
  std::set<std::pair<std::uint64_t, std::int64_t>> claimed = {};

  [[nodiscard]] bool is_claimed(const file_status& status) const {
    return claimed.contains({status.device, status.inode});
  }
  void claim(const file_status& status) { claimed.emplace(status.device, status.inode); }
};

result<void> log_set::scan(time_point now) {
  if (now < next_scan_) return {};
  scan_state state{.now = now, .listing = list_files(options_.selection)};
  for (const std::string& problem : state.listing.problems) report(problem);
  if (is_first_scan_ || !missing_files_.text.empty()) missing_files_ = describe_missing_files(options_.selection);
  if (options_.selection.is_literal) {
    const std::string& path = options_.selection.patterns.front().text;
    const auto status = status_of(path);
    if (!status && errno != ENOENT) return connect::fatal("Can't read " + path + ": " + std::strerror(errno));
    if (status && !status->is_regular) return connect::fatal("Can't read " + path + ": it isn't a regular file");
    if (!status && is_first_scan_) report(path + " doesn't exist; waiting for it");
    MOLDAU_TRY(load_log(path));
    // Even the offset of a missing file records that the connector has started.
    logs_.at(path).needs_checkpoint |= is_first_scan_ && !logs_.at(path).has_stored_offset;
  }
  for (const listed_file& listed : state.listing.files) {
    state.by_inode.emplace(listed.status.inode, &listed);
    if (listed.is_selected) MOLDAU_TRY(load_log(listed.path));
    for (const std::string& original : listed.originals) MOLDAU_TRY(load_log(original));
  }

  // If two positions fit one file, the one that has it keeps it; then one that a user has set; then the further one.
  std::vector<std::pair<log*, followed_file*>> files;
  for (auto& [path, owner] : logs_) {
    for (followed_file& file : owner.files) files.emplace_back(&owner, &file);
  }
  std::ranges::sort(files, std::greater(), [](const auto& entry) {
    return std::tuple(entry.second->is_located, !entry.second->at.inode, entry.second->at.bytes);
  });
  for (const auto& [owner, file] : files) MOLDAU_TRY(locate(*owner, *file, state));
  if (is_first_scan_) {
    for (auto& [path, owner] : logs_) {
      const auto age = [&](const followed_file& file) {
        return std::pair(file.path == owner.path, file.at.modified_ms);
      };
      owner.files.sort([&](const followed_file& a, const followed_file& b) { return age(a) < age(b); });
    }
  }
  for (const listed_file& listed : state.listing.files) MOLDAU_TRY(continue_in_copy(listed, false, state));
  for (const listed_file& listed : std::views::reverse(state.listing.files)) {
    MOLDAU_TRY(continue_in_copy(listed, true, state));
  }
  for (const listed_file& listed : state.listing.files) {
    if (!state.is_claimed(listed.status)) MOLDAU_TRY(handle_unknown_file(listed, state));
  }
  forget_lost_files(state);
  is_first_scan_ = false;
  next_scan_ = now + scan_interval;
  return {};
}

result<void> log_set::load_log(const std::string& path) {
  if (logs_.contains(path)) return {};
  log loaded{.path = path, .partition = connect::value::map({{"filename", path}})};
  if (const connect::value offset = context_->stored_offset(loaded.partition); !offset.is_null()) {
    const auto stored = read_offset(offset);
    if (!stored) return connect::fatal(path + ": " + stored.error().message);
    loaded.has_stored_offset = true;
    loaded.lists_all_files = stored->lists_all_files;
    for (const file_position& at : stored->files) {
      // A log without a file at its path stores an empty position.
      if (at.bytes > 0 || at.inode || !stored->lists_all_files) {
        loaded.files.push_back({.at = at, .was_read_last = &at == &stored->files.front()});
      }
    }
  }
  logs_.emplace(path, std::move(loaded));
  return {};
}

void log_set::attach(followed_file& file, const std::string& path, const file_status& status, log_file content,
                     scan_state& state) {
  if (!file.is_located || file.path != path || file.status != status) {
    file.is_drained = false;
    file.changed_at = state.now;
  }
  if (!file.is_located) {
    file.check = {};
    // A copy that keeps the time, as with `cp -p`, has set it after its last write.
    const bool is_unchanged = file.at.modified_ms == modified_ms(status) && status.changed_ns == status.modified_ns;
    if (file.at.inode == status.inode && is_unchanged) file.check.assume_checked(status);
  }
  file.is_located = true;
  file.was_searched = true;
  file.path = path;
  file.status = status;
  file.at.inode = status.inode;
  file.at.created_ms = status.created_ms;
  if (file.at.modified_ms == 0) file.at.modified_ms = modified_ms(status);
  file.is_finished_archive = is_gzip_name(path) && !content.decompresses();
  state.claim(status);
  close(file);
  if (file.is_finished_archive || open_files_ >= open_files_max) return;
  file.content = std::move(content);
  ++open_files_;
}

result<bool> log_set::try_attach(followed_file& file, const std::string& path, bool decompresses, scan_state& state) {
  MOLDAU_TRY_ASSIGN(auto content, open_or_report(path, decompresses));
  if (!content) return false;
  MOLDAU_TRY_ASSIGN(const file_status status, content->status());
  if (state.is_claimed(status) || (file.at.inode && *file.at.inode != status.inode)) return false;
  MOLDAU_TRY_ASSIGN(const bool has_bytes, file.at.is_in(*content));
  if (!has_bytes) return false;
  if (!file.at.end) MOLDAU_TRY(file.at.move_to(file.at.bytes, *content));
  attach(file, path, status, *std::move(content), state);
  return true;
}

/// The paths of the files that have the position's inode, and may be its file.
std::vector<std::string> log_set::paths_by_inode(const log& owner, const followed_file& file, const scan_state& state) {
  if (!file.at.inode) return {owner.path};
  // A deleted file's inode is soon given to another one, which may even begin with the same bytes.
  const auto is_same_creation = [&](const file_status& status) {
    if (file.content) return status.is_same_file(file.status);
    return file.at.created_ms != 0 ? status.created_ms == file.at.created_ms : file.at.bytes > 0;
  };
  std::vector<std::string> paths;
  const auto [first, last] = state.by_inode.equal_range(*file.at.inode);
  for (auto found = first; found != last; ++found) {
    const listed_file& listed = *found->second;
    if (file.is_located && !listed.status.is_same_file(file.status)) continue;
    const bool is_of_owner =
        listed.path == owner.path || (file.at.bytes > 0 && std::ranges::count(listed.originals, owner.path) > 0);
    if (!is_of_owner && listed.path != file.path && !is_same_creation(listed.status)) continue;
    // Links give a file several paths: keep the one that it has.
    paths.insert(listed.path == file.path ? paths.begin() : paths.end(), listed.path);
  }
  if (!paths.empty() || (file.path.empty() && file.was_searched)) return paths;
  if (const auto status = status_of(file.path); status && status->is_same_file(file.status)) return {file.path};
  const std::string path = find_inode_near(owner.path, *file.at.inode);
  if (const auto status = status_of(path); status && is_same_creation(*status)) return {path};
  return {};
}

result<void> log_set::locate(log& owner, followed_file& file, scan_state& state) {
  const bool was_located = file.is_located;
  std::vector<std::string> paths = paths_by_inode(owner, file, state);
  if (!std::exchange(file.was_searched, true)) file.changed_at = state.now;

  if (file.content) {
    // The descriptor keeps the inode from being used again, but the file may have been truncated.
    MOLDAU_TRY_ASSIGN(const bool has_bytes,
                      file.content->decompresses() ? result<bool>(true) : file.at.is_in(*file.content));
    if (has_bytes) {
      const std::string path = paths.empty() ? std::string() : paths.front();
      if (std::exchange(file.path, path) != path) file.changed_at = state.now;
      state.claim(file.status);
      return {};
    }
    paths.clear();
  }
  for (const std::string& path : paths) {
    if (was_located && path == file.path && status_of(path) == file.status) {
      state.claim(file.status);
      return {};
    }
    // A copy may have got a deleted file's inode. `continue_in_copy` gives it to the position that is furthest in it.
    const bool may_be_copy = path != owner.path && file.at.created_ms != 0 &&
                             status_of(path).value_or(file_status()).created_ms != file.at.created_ms;
    // An archive's position refers to its compressed bytes once it is finished.
    for (const bool decompresses : {false, true}) {
      if (may_be_copy && decompresses == is_gzip_name(path)) continue;
      if (decompresses ? !is_gzip_name(path) : is_gzip_name(path) && file.at.bytes == 0) continue;
      MOLDAU_TRY_ASSIGN(const bool is_attached, try_attach(file, path, decompresses, state));
      if (is_attached) return {};
    }
  }
  if (was_located) detach(file, state.now);
  return {};
}

std::vector<log_set::log*> log_set::logs_related_to(const listed_file& listed) {
  std::vector<log*> related;
  for (const std::string& original : listed.originals) related.push_back(&logs_.at(original));
  // A file that was restored from a backup, or lies on another device now, has another inode at the same path.
  if (listed.is_selected && is_first_scan_) related.push_back(&logs_.at(listed.path));
  return related;
}

/// Moves a lost position into a copy of its file, as `copytruncate` and compression make one.
result<void> log_set::continue_in_copy(const listed_file& listed, bool allows_shorter, scan_state& state) {
  const auto has_lost_file = [](const log* owner) {
    return !std::ranges::all_of(owner->files, &followed_file::is_located);
  };
  if (state.is_claimed(listed.status) || std::ranges::none_of(logs_related_to(listed), has_lost_file)) return {};
  MOLDAU_TRY_ASSIGN(auto opened, open_unknown_file(listed, state));
  if (!opened) return {};
  log_file& content = *opened;
  std::string head;
  MOLDAU_TRY(content.read(0, log_file::head_bytes, head));
  followed_file* best = nullptr;
  log* best_owner = nullptr;
  bool is_read_beyond = false;
  for (log* const owner : logs_related_to(listed)) {
    for (followed_file& file : owner->files) {
      if (file.is_located || file.at.bytes == 0 || !file.at.start || !file.at.has_head(head)) continue;
      MOLDAU_TRY_ASSIGN(const bool has_bytes, file.at.is_in(content));
      // Lines that were written between the copy and the truncation may have been read, but aren't in the copy.
      const bool is_earlier_copy = allows_shorter && !content.decompresses() && listed.path != owner->path &&
                                   listed.status.size_bytes < file.at.bytes &&
                                   modified_ms(listed.status) < file.at.modified_ms;
      if ((!has_bytes && !is_earlier_copy) || (best != nullptr && best->at.bytes >= file.at.bytes)) continue;
      best = &file;
      best_owner = owner;
      is_read_beyond = !has_bytes;
    }
  }
  if (best == nullptr) return {};
  if (is_read_beyond) MOLDAU_TRY(best->at.move_to(listed.status.size_bytes, content));
  attach(*best, listed.path, listed.status, std::move(content), state);
  best_owner->needs_checkpoint = true;
  return {};
}

/// Whether a file repeats one that is still being followed. It is left alone until the original is truncated or
/// deleted.
result<bool> log_set::is_copy_of_other_file(const listed_file& listed, log_file& content) {
  // An archive may be incomplete, so only its start is compared.
  file_position copied;
  std::string head;
  MOLDAU_TRY(content.read(0, log_file::head_bytes, head));
  MOLDAU_TRY(copied.move_to(content.decompresses() ? std::ssize(head) : listed.status.size_bytes, content));
  const auto is_prefix_of = [&](const std::string& path) -> result<bool> {
    const auto status = status_of(path);
    if (!status || !status->is_regular) return false;
    MOLDAU_TRY_ASSIGN(auto source, open_or_report(path, false));
    return source ? copied.is_in(*source) : false;
  };
  for (const std::string& original : listed.originals) {
    for (followed_file& file : logs_.at(original).files) {
      // logrotate's `renamecopy` copies the log from this name, and then deletes it.
      const bool is_leaving = file.path.empty() || file.path == original + ".tmp";
      if (!file.is_located || !is_leaving || !file.content || file.content->decompresses()) continue;
      if (!content.decompresses() && file.status.created_ms > listed.status.created_ms) continue;
      MOLDAU_TRY_ASSIGN(const bool is_copy, copied.is_in(*file.content));
      if (is_copy) return true;
    }
    const auto status = content.decompresses() ? std::nullopt : status_of(original);
    if (status && status->created_ms <= listed.status.created_ms) {
      // A renamed file is older than the one that took its place, whereas a copy is younger than its source.
      MOLDAU_TRY_ASSIGN(const bool is_copy, is_prefix_of(original));
      if (is_copy) return true;
    }
  }
  return content.decompresses() ? is_prefix_of(listed.path.substr(0, listed.path.rfind('.'))) : false;
}

/// Whether an archive was made of a deleted file that has been written to and read since. Its position is then beyond
/// the archive's end, so only the open file can show that.
result<bool> log_set::is_read_archive(const listed_file& listed, log_file& content) {
  constexpr std::size_t step_bytes = std::size_t{1} << 20U;
  for (const std::string& original : listed.originals) {
    for (followed_file& file : logs_.at(original).files) {
      if (!file.path.empty() || !file.content || file.content->decompresses() || !file.is_drained) continue;
      // Compression keeps the time.
      if (file.status.modified_ns <= listed.status.modified_ns) continue;
      std::int64_t size = 0;
      std::string part;
      do {
        MOLDAU_TRY(content.read(size, step_bytes, part));
        size += std::ssize(part);
      } while (part.size() == step_bytes);
      if (content.is_truncated() || size >= file.at.bytes) continue;
      file_position end;
      MOLDAU_TRY(end.move_to(size, content));
      MOLDAU_TRY_ASSIGN(const bool is_copy, end.is_in(*file.content));
      if (is_copy) return true;
    }
  }
  return false;
}

log_set::log& log_set::owner_of(const listed_file& listed) {
  // The next rotation changes a small number, so a name with one can't be that of a log.
  const auto digits = [](const std::string& path) {
    return std::ranges::count_if(path, [](char c) { return c >= '0' && c <= '9'; });
  };
  if (!listed.originals.empty()) {
    const std::string& shortest = listed.originals.back();
    if (digits(listed.path) - digits(shortest) <= 2) return logs_.at(shortest);
  }
  log* owner = &logs_.at(listed.is_selected ? listed.path : listed.originals.front());
  for (const std::string& original : listed.originals) {
    log& candidate = logs_.at(original);
    if (!candidate.files.empty() || status_of(original)) owner = &candidate;
  }
  return *owner;
}

bool log_set::predates_connector(const listed_file& listed, const log& owner) const {
  if (!is_first_scan_) return false;
  if (!owner.has_stored_offset) return listed.is_of_new_pattern && (!listed.is_selected || options_.starts_at_end);
  if (owner.lists_all_files || !listed.has_rotation_suffix) return false;
  // An offset that knows one file only implies that the files before that one have been read.
  const followed_file& known = *std::ranges::find_if(owner.files, &followed_file::was_read_last);
  if (!known.is_located) return !known.at.start;
  return known.path == owner.path || listed.status.modified_ns < known.status.modified_ns;
}

/// "app.1.log" may be unrelated to "app.log". It counts only if the log is seen to be rotated, and not to other names.
bool log_set::was_rotated_to(const log& owner, const listed_file& listed) {
  bool has_moved_file = false;
  bool has_older_file = false;
  for (const followed_file& file : owner.files) {
    has_older_file |= file.at.modified_ms != 0 && file.at.modified_ms <= modified_ms(listed.status);
    has_moved_file |= file.path != owner.path;
    const auto originals = original_names(name_in(file.path));
    const auto original = std::ranges::find(originals, name_in(owner.path), &original_name::name);
    if (file.path != owner.path && original != originals.end() && !original->is_infix) return false;
  }
  return has_older_file && has_moved_file;
}

/// Returns nothing for a file that can't be read, or not yet.
result<std::optional<log_file>> log_set::open_unknown_file(const listed_file& listed, const scan_state& state) {
  if (is_unreadable_archive_name(listed.path)) {
    report(listed.path + " isn't read: of compressed files, only gzip is supported");
    return std::nullopt;
  }
  const bool is_archive = is_gzip_name(listed.path);
  if (is_archive && !predates_connector(listed, owner_of(listed))) {
    // An archive that is being written can be recognised only once the file that it is made of has a position.
    const auto source = status_of(listed.path.substr(0, listed.path.rfind('.')));
    const bool awaits_source = source && state.by_inode.contains(source->inode) && !state.is_claimed(*source);
    if (awaits_source || listed.status.size_bytes < 2) return std::nullopt;
  }
  MOLDAU_TRY_ASSIGN(auto content, open_or_report(listed.path, is_archive));
  if (!content) return std::nullopt;
  MOLDAU_TRY_ASSIGN(const file_status status, content->status());
  if (!status.is_same_file(listed.status)) return std::nullopt;
  return content;
}

result<void> log_set::handle_unknown_file(const listed_file& listed, scan_state& state) {
  MOLDAU_TRY_ASSIGN(auto content, open_unknown_file(listed, state));
  if (!content) return {};
  log& owner = owner_of(listed);
  if (!listed.is_selected && !listed.has_rotation_suffix && !was_rotated_to(owner, listed)) return {};
  if (!listed.originals.empty() && !predates_connector(listed, owner)) {
    // An empty file may be the start of a copy.
    if (listed.status.size_bytes == 0) return {};
    MOLDAU_TRY_ASSIGN(const bool is_copy, is_copy_of_other_file(listed, *content));
    if (is_copy && !content->decompresses()) return {};
    if (is_copy) {
      MOLDAU_TRY_ASSIGN(const bool is_read, is_read_archive(listed, *content));
      return is_read ? adopt(listed, *std::move(content), owner, true, state) : result<void>();
    }
  }
  return adopt(listed, *std::move(content), owner, predates_connector(listed, owner), state);
}

result<void> log_set::adopt(const listed_file& listed, log_file content, log& owner, bool starts_at_end,
                            scan_state& state) {
  followed_file file;
  if (!starts_at_end) {
    MOLDAU_TRY(file.at.move_to(0, content));
  } else if (content.decompresses()) {
    MOLDAU_TRY_ASSIGN(auto compressed, open_or_report(listed.path, false));
    if (!compressed) return {};
    content = *std::move(compressed);
    MOLDAU_TRY(file.at.move_to(listed.status.size_bytes, content));
  } else if (listed.is_selected) {
    MOLDAU_TRY(reader_.skip_lines(content, file.at, listed.status.size_bytes));
  } else {
    MOLDAU_TRY(file.at.move_to(listed.status.size_bytes, content));
  }
  attach(file, listed.path, listed.status, std::move(content), state);
  const bool has_live_file_last = !owner.files.empty() && owner.files.back().path == owner.path;
  owner.files.insert(has_live_file_last ? std::prev(owner.files.end()) : owner.files.end(), std::move(file));
  owner.needs_checkpoint = true;
  return {};
}

void log_set::forget_lost_files(const scan_state& state) {
  for (auto& [path, owner] : logs_) {
    for (const followed_file& file : owner.files) {
      if (!is_first_scan_ || !file.was_read_last || file.is_located || file.at.bytes == 0) continue;
      report(path + ": the file that was read up to byte " + std::to_string(file.at.bytes) +
             " has been deleted, truncated or moved away. Any lines that were added to it since are lost");
    }
    const auto is_forgotten = [&](const followed_file& file) {
      if (file.is_located) return false;
      // A folder that can't be listed may still hold the file.
      return !file.at.start || file.at.bytes == 0 ||
             (state.now - file.changed_at >= lost_file_wait && state.listing.problems.empty());
    };
    owner.needs_checkpoint |= owner.files.remove_if(is_forgotten) > 0;
  }
  std::erase_if(logs_, [&](const auto& entry) {
    return entry.second.files.empty() && !entry.second.needs_checkpoint && !options_.selection.is_literal;
  });
}

}  // namespace moldau::connectors::file
