#include "admin/backup/archive.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/bytes/crc32c.hpp"
#include "core/values/backoff.hpp"
#include "core/wire/record_batch.hpp"

namespace moldau::backup {
namespace {

using object_store::operation;

constexpr std::string_view catalogs_folder = "backups/";
constexpr std::string_view catalog_suffix = ".json";
constexpr std::string_view pieces_folder = "records/";
constexpr std::string_view checkpoints_folder = "unfinished/";

constexpr std::int64_t outage_timeout_ms = 300'000;
constexpr std::int64_t first_response_timeout_ms = 15'000;
constexpr std::int64_t first_retry_delay_ms = 500;
constexpr std::int64_t retry_delay_max_ms = 10'000;

std::string catalog_key(std::string_view id, std::string_view folder = catalogs_folder) {
  return fmt::format("{}{}{}", folder, id, catalog_suffix);
}

/// Files of other programs may lie under the same URL.
bool is_backup_id(std::string_view text) {
  const auto fits = [](char c, char model) { return model == '0' ? c >= '0' && c <= '9' : c == model; };
  return std::ranges::equal(text, std::string_view("00000000T000000.000Z"), fits);
}

}  // namespace

std::string backup_id_at(std::int64_t wall_ms) {
  constexpr std::int64_t ms_per_s = 1000;
  return fmt::format("{:%Y%m%dT%H%M%S}.{:03}Z", fmt::gmtime(static_cast<std::time_t>(wall_ms / ms_per_s)),
                     wall_ms % ms_per_s);
}

std::string backup_id_of(const std::string& piece_key) {
  if (!piece_key.starts_with(pieces_folder)) return {};
  return piece_key.substr(pieces_folder.size(), piece_key.find('/', pieces_folder.size()) - pieces_folder.size());
}

result<object_store::response> archive::send(const object_store::request& what) {
  const std::int64_t timeout_ms = has_responded_ ? outage_timeout_ms : first_response_timeout_ms;
  const std::int64_t began_ms = time_.wall_ms();
  for (std::int64_t retries = 0;; ++retries) {
    auto out = store_->send(what);
    has_responded_ = has_responded_ || out.has_value();
    if (out || !out.error().retriable() || time_.wall_ms() - began_ms >= timeout_ms) return out;
    if (retries == 0) note_(fmt::format("{}; retrying for {} s", out.error().message, timeout_ms / 1000));
    time_.sleep_ms(values::backoff_ms(first_retry_delay_ms, retries, retry_delay_max_ms));
  }
}

result<std::set<std::string>> archive::list(const std::string& folder) {
  std::set<std::string> out;
  std::string token;
  for (bool has_more = true; has_more; has_more = !token.empty()) {
    MOLDAU_TRY_ASSIGN(auto page, send({.what = operation::list, .key = folder, .token = token}));
    for (object_store::entry& one : page.entries) out.insert(std::move(one.key));
    token = std::move(page.token);
  }
  return out;
}

result<std::vector<std::string>> archive::list_ids(std::string_view folder) {
  MOLDAU_TRY_ASSIGN(const auto keys, list(std::string(folder)));
  std::vector<std::string> out;
  for (const std::string& key : keys) {
    std::string id = key.substr(folder.size(), key.size() - folder.size() - catalog_suffix.size());
    if (key == catalog_key(id, folder) && is_backup_id(id)) out.push_back(std::move(id));
  }
  return out;
}

result<std::vector<std::string>> archive::list_backups() {
  return list_ids(catalogs_folder);
}

result<std::vector<std::string>> archive::list_checkpoints() {
  return list_ids(checkpoints_folder);
}

result<catalog> archive::read_checkpoint(const std::string& id) {
  MOLDAU_TRY_ASSIGN(const auto got, send({.key = catalog_key(id, checkpoints_folder)}));
  return catalog::decode(as_text(got.body));
}

result<void> archive::write_checkpoint(const catalog& progress) {
  MOLDAU_TRY(store_->send({.what = operation::put,
                           .key = catalog_key(progress.id, checkpoints_folder),
                           .body = shared_bytes::copy_of(as_bytes(progress.encode()))}));
  return {};
}

result<void> archive::remove_checkpoint(const std::string& id) {
  MOLDAU_TRY(store_->send({.what = operation::remove, .key = catalog_key(id, checkpoints_folder)}));
  return {};
}

result<std::set<std::string>> archive::list_pieces() {
  return list(std::string(pieces_folder));
}

result<catalog> archive::read_catalog(std::string id) {
  MOLDAU_TRY_ASSIGN(const auto all, list_backups());
  if (all.empty()) return fail(errc::not_found, "there is no backup at this URL");
  const std::string_view advice = id.empty() && all.size() > 1 ? ". --id chooses an older backup" : "";
  if (id.empty()) id = all.back();
  if (std::ranges::count(all, id) == 0) {
    return fail(errc::not_found, fmt::format("there is no backup {}; 'moldau backup list' shows them", id));
  }
  MOLDAU_TRY_ASSIGN(const auto got, send({.key = catalog_key(id)}));
  auto out = catalog::decode(as_text(got.body));
  if (out) return out;
  return fail(out.error().code, fmt::format("{} can't be used: {}{}", catalog_key(id), out.error().message, advice));
}

result<void> archive::write_verified(const std::string& key, const shared_bytes& content) {
  MOLDAU_TRY(send({.what = operation::put, .key = key, .body = content}));
  MOLDAU_TRY_ASSIGN(const auto got, send({.key = key, .size_bytes = content.size()}));
  if (as_text(got.body) == as_text(content)) return {};
  MOLDAU_TRY(send({.what = operation::remove, .key = key}));
  return fail(errc::corrupt_message, fmt::format("the store has returned {} with other bytes than were written", key));
}

result<void> archive::write_catalog(const catalog& backup) {
  return write_verified(catalog_key(backup.id), shared_bytes::copy_of(as_bytes(backup.encode())));
}

result<piece> archive::write_piece(const std::string& backup_id, const topic_partition& of, unsigned generation,
                                   shared_bytes batches) {
  MOLDAU_TRY_ASSIGN(const wire::batch_view first, wire::first_batch(batches));
  piece out{.key = fmt::format("{}{}/{}/{}/{}{:020}.log", pieces_folder, backup_id, of.topic, of.partition.value(),
                               generation == 0 ? "" : fmt::format("{}/", generation), first.base_offset().value()),
            .base = first.base_offset(),
            .size_bytes = batches.size(),
            .crc = bytes::crc32c(batches)};
  wire::batch_iterator walk(batches);
  for (auto batch = walk.next(); batch && *batch; batch = walk.next()) {
    out.end = (*batch)->next_offset();
    out.records += static_cast<std::uint64_t>((*batch)->record_count().value_or(1));
    out.max_timestamp_ms = std::max(out.max_timestamp_ms, (*batch)->max_timestamp_ms());
  }
  MOLDAU_TRY(write_verified(out.key, batches));
  return out;
}

result<shared_bytes> archive::read_piece(const piece& which) {
  if (!which.key.starts_with(pieces_folder) || which.key.contains("/../")) {
    return fail(errc::corrupt_message, fmt::format("the catalog names {}, which isn't a part of a backup", which.key));
  }
  MOLDAU_TRY_ASSIGN(auto got, send({.key = which.key, .size_bytes = which.size_bytes}));
  if (got.body.size() == which.size_bytes && bytes::crc32c(got.body) == which.crc) return std::move(got.body);
  return fail(errc::corrupt_message, fmt::format("{} is damaged: its checksum is wrong", which.key));
}

result<std::string> archive::find_damage(const catalog& backup, bool reads, std::set<std::string>& intact) {
  const std::vector<piece> pieces = backup.pieces();
  for (const piece& one : pieces) {
    if (!intact.contains(one.key)) return one.key + " is missing or damaged";
  }
  for (auto one = pieces.begin(); reads && one != pieces.end(); ++one) {
    const auto read = read_piece(*one);
    if (read) continue;
    if (is_store_outage(read.error())) return std::unexpected(read.error());
    intact.erase(one->key);
    return read.error().message;
  }
  return std::string();
}

result<std::vector<std::string>> archive::plan_prune(const std::vector<std::string>& all, std::size_t keep,
                                                     bool verifies, std::set<std::string>& unneeded) {
  std::set<std::string> intact = unneeded;
  std::vector<std::string> out;
  // A backup of some topics must not replace those of the others, nor an empty cluster's those of a lost one.
  const auto series_of = [](const catalog& one) { return std::pair(one.cluster_id, one.choice()); };
  std::map<decltype(series_of(catalog())), std::size_t> counts;
  std::set<std::string> clusters;
  const auto is_complete = [&](const auto& choice) { return choice.second >= keep; };
  for (auto id = all.rbegin(); id != all.rend(); ++id) {
    const auto found = read_catalog(*id);
    if (!found && found.error().code != errc::corrupt_message) return std::unexpected(found.error());
    if (found ? counts[series_of(*found)] >= keep : std::ranges::any_of(counts, is_complete)) {
      out.insert(out.begin(), *id);
      continue;
    }
    if (!found) {
      note_(found.error().message + ". It doesn't count towards --keep, and the records of its time stay");
      std::erase_if(unneeded, [&](const std::string& key) { return backup_id_of(key) <= *id; });
      continue;
    }
    for (const piece& one : found->pieces()) unneeded.erase(one.key);
    if (clusters.insert(found->cluster_id).second && clusters.size() > 1) {
      note_(
          fmt::format("--keep counts the backups of the earlier cluster {} separately. To remove one, delete its file, "
                      "such as {}, and prune again",
                      found->cluster_id, catalog_key(*id)));
    }
    std::size_t& count = counts[series_of(*found)];
    if (const auto gap = std::ranges::find_if(found->left_out, is_about_records); gap != found->left_out.end()) {
      note_(fmt::format("the backup {} doesn't count towards --keep: it lacks {}", *id, *gap));
      continue;
    }
    MOLDAU_TRY_ASSIGN(const std::string damage,
                      find_damage(*found, verifies && count == 0 && all.size() > keep, intact));
    if (damage.empty()) {
      ++count;
    } else {
      note_(fmt::format("the backup {} doesn't count towards --keep: {}", *id, damage));
    }
  }
  return out;
}

result<archive::pruned> archive::prune(std::size_t keep, bool verifies) {
  MOLDAU_TRY_ASSIGN(const auto all, list_backups());
  if (all.empty()) return fail(errc::not_found, "there is no backup at this URL");
  MOLDAU_TRY_ASSIGN(auto unneeded, list_pieces());
  pruned out;
  MOLDAU_TRY_ASSIGN(out.backups, plan_prune(all, std::max<std::size_t>(keep, 1), verifies, unneeded));
  // The catalogs go first, so that an interruption leaves none without its pieces.
  for (const std::string& id : out.backups) MOLDAU_TRY(send({.what = operation::remove, .key = catalog_key(id)}));
  MOLDAU_TRY_ASSIGN(const auto checkpoints, list_checkpoints());
  for (const std::string& id : checkpoints) {
    if (id <= all.back()) MOLDAU_TRY(send({.what = operation::remove, .key = catalog_key(id, checkpoints_folder)}));
  }
  for (const std::string& key : unneeded) {
    const std::string id = backup_id_of(key);
    // A newer backup may be under way.
    if (!is_backup_id(id) || id > all.back()) continue;
    MOLDAU_TRY(send({.what = operation::remove, .key = key}));
    ++out.pieces;
  }
  return out;
}

}  // namespace moldau::backup
