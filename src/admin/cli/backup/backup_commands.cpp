#include "admin/cli/backup/backup_commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <list>
#include <mutex>
#include <utility>

#include "admin/backup/create.hpp"
#include "admin/backup/restore.hpp"
#include "admin/cli/admin/loss_warnings.hpp"
#include "admin/cli/backup/real_timing.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/io/io_thread.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "server/balance/plan.hpp"

namespace moldau::cli {
namespace {

constexpr std::size_t backup_threads = 4;
/// A backup outlasts an election without failing.
constexpr std::int64_t backup_timeout_ms = 60'000;

result<object_store::options> store_options_of(const backup_arguments& told, bool creates_folder) {
  client::properties given;
  if (!told.store_file.empty()) {
    MOLDAU_TRY_ASSIGN(given, read_client_file(told.store_file));
  }
  MOLDAU_TRY_ASSIGN(const auto pairs, parse_pairs(told.store_settings));
  for (const auto& [name, value] : pairs) given[name] = value;
  MOLDAU_TRY_ASSIGN(given, with_provided_values(std::move(given)));
  std::erase_if(given, [](const auto& one) { return one.first.starts_with("config.providers"); });
  return object_store::options{
      .url = told.url, .settings = {given.begin(), given.end()}, .creates_folder = creates_folder};
}

void print_backup_note(const std::string& line) {
  io::note(printable(line));
}

/// The command's first archive has checked the settings and the connection by the time that the threads open theirs.
result<backup::archive> open_archive(object_store::options chosen,
                                     const std::function<void(const std::string&)>& note = print_backup_note,
                                     bool is_first = true) {
  if (is_first) chosen.warn = note;
  MOLDAU_TRY_ASSIGN(auto store, object_store::open(chosen));
  return backup::archive(std::move(store), real_timing(), note, !is_first);
}

result<backup::archive> open_archive(const backup_arguments& told) {
  MOLDAU_TRY_ASSIGN(auto chosen, store_options_of(told, false));
  return open_archive(std::move(chosen));
}

/// The connections, the threads and the progress bar of a backup or a restore.
class backup_session {
 public:
  using action = std::function<result<backup::catalog>(const backup::surroundings&)>;

  result<backup::catalog> run(context in, const backup_arguments& told, bool creates_folder, const action& act) {
    if (!in.is_timeout_given) in.timeout_ms = backup_timeout_ms;
    MOLDAU_TRY_ASSIGN(cluster_, in.client_options());
    MOLDAU_TRY_ASSIGN(store_, store_options_of(told, creates_folder));
    MOLDAU_TRY_ASSIGN(backup::archive store, open_archive(store_, note_));
    MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(cluster_));
    io::progress bar("copying");
    return act({.admin = admin,
                .store = store,
                .run_each = [this](std::size_t count, const auto& job) { return run_each(count, job); },
                .time = real_timing(),
                .note = note_,
                .count_copied =
                    [&](std::uint64_t bytes) {
                      const std::lock_guard held(mutex_);
                      copied_bytes_ += bytes;
                      bar.show(copied_bytes_, std::nullopt, copied_bytes_ >> 20U, "MiB");
                    }});
  }
  [[nodiscard]] std::uint64_t copied_bytes() const { return copied_bytes_; }

 private:
  result<void> run_each(std::size_t count, const std::function<result<void>(backup::worker&, std::size_t)>& job) {
    std::atomic<std::size_t> next = 0;
    const auto work = [&]() -> result<void> {
      MOLDAU_TRY_ASSIGN(backup::archive store, open_archive(store_, note_, false));
      backup::batch_client cluster(cluster_, real_timing());
      backup::worker self{store, cluster};
      for (std::size_t i = next++; i < count; i = next++) MOLDAU_TRY(job(self, i));
      return {};
    };
    std::vector<result<void>> outcomes(std::min(count, backup_threads));
    {
      std::list<io::background> threads;
      for (result<void>& outcome : outcomes) {
        threads.emplace_back([&] {
          outcome = work();
          if (!outcome) next = count;
        });
      }
    }
    for (const result<void>& outcome : outcomes) MOLDAU_TRY(outcome);
    return {};
  }

  client::client_options cluster_;
  object_store::options store_;
  std::mutex mutex_;
  const std::function<void(const std::string&)> note_ = [this](const std::string& line) {
    const std::lock_guard held(mutex_);
    print_backup_note(line);
  };
  std::uint64_t copied_bytes_ = 0;
};

struct backup_totals {
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;

  explicit backup_totals(const backup::catalog& of) {
    for (const backup::piece& one : of.pieces()) {
      records += one.records;
      bytes += one.size_bytes;
    }
  }
};

std::string backup_size(std::uint64_t bytes) {
  return balance::format_bytes(static_cast<std::int64_t>(bytes));
}

json backup_summary(const backup::catalog& of) {
  const backup_totals totals(of);
  return {{"id", of.id},
          {"cluster_id", of.cluster_id},
          {"topics", of.topics.size()},
          {"records", totals.records},
          {"bytes", totals.bytes},
          {"groups", of.groups.size()},
          {"acls", of.acls.size()},
          {"group_settings", of.group_settings.size()},
          {"quotas", of.quotas.size()},
          {"scram_users", of.users},
          {"left_out", of.left_out}};
}

int print_backup(const context& in, std::string_view verb, const backup::catalog& of,
                 std::optional<std::uint64_t> copied) {
  if (in.output == output_form::json) {
    json out = backup_summary(of);
    if (copied) out["copied_bytes"] = *copied;
    print_json(out);
    return exit_ok;
  }
  const backup_totals totals(of);
  fmt::print("{} backup {}: {}, {} in {}, {}, {}{}\n", verb, of.id, counted(of.topics.size(), "topic", "topics"),
             counted(totals.records, "record", "records"), backup_size(totals.bytes),
             counted(of.groups.size(), "group", "groups"), counted(of.acls.size(), "ACL", "ACLs"),
             copied ? fmt::format("; {} copied", backup_size(*copied)) : "");
  return exit_ok;
}

void note_missing_records(const backup::catalog& of) {
  for (const std::string& part : of.left_out) {
    if (backup::is_about_records(part)) print_backup_note(fmt::format("the backup {} lacks {}", of.id, part));
  }
}

}  // namespace

int backup_create(const context& in, const backup_arguments& told) {
  backup_session session;
  const auto made = session.run(in, told, true, [&](const backup::surroundings& with) {
    return backup::create_backup(with,
                                 {.topics = told.topics,
                                  .excluded = told.excluded,
                                  .is_full = told.is_full,
                                  .has_acls = !told.leaves_acls_out,
                                  .verifies = !told.skips_verification,
                                  .transaction_wait_ms = in.is_timeout_given ? in.timeout_ms : backup_timeout_ms});
  });
  if (!made) return report(made.error(), "no backup was made");
  const int code = print_backup(in, "created", *made, session.copied_bytes());
  if (std::ranges::none_of(made->left_out, backup::is_about_records)) return code;
  return report({errc::not_found,
                 "the backup was made, but lacks the records that are named above. --timeout waits longer for a "
                 "transaction, and --exclude leaves a topic out"});
}

int backup_restore(const context& in, const backup_arguments& told) {
  const auto settings = parse_pairs(told.topic_settings);
  if (!settings) return report(settings.error());
  backup_session session;
  const auto done = session.run(in, told, false, [&](const backup::surroundings& with) {
    return backup::restore_backup(with, {.id = told.id,
                                         .topics = told.topics,
                                         .excluded = told.excluded,
                                         .replication_factor = told.replication_factor,
                                         .settings = *settings,
                                         .has_acls = !told.leaves_acls_out,
                                         .new_name = told.new_name});
  });
  return done ? print_backup(in, "restored", *done, session.copied_bytes())
              : report(done.error(), "the restore stopped");
}

int backup_list(const context& in, const backup_arguments& told) {
  auto store = open_archive(told);
  if (!store) return report(store.error());
  const auto ids = store->list_backups();
  if (!ids) return report(ids.error());
  json all = json::array();
  table out({"BACKUP", "CLUSTER", "TOPICS", "RECORDS", "SIZE", "GROUPS", "ACLS"});
  int code = exit_ok;
  for (const std::string& id : *ids) {
    const auto one = store->read_catalog(id);
    if (!one) {
      code = report(one.error());
      continue;
    }
    note_missing_records(*one);
    const backup_totals totals(*one);
    all.push_back(backup_summary(*one));
    out.add({id, one->cluster_id, std::to_string(one->topics.size()), std::to_string(totals.records),
             backup_size(totals.bytes), std::to_string(one->groups.size()), std::to_string(one->acls.size())});
  }
  if (in.output == output_form::json) {
    print_json(all);
  } else {
    fmt::print("{}", out.to_text());
  }
  return code;
}

int backup_verify(const context& in, const backup_arguments& told) {
  auto store = open_archive(told);
  if (!store) return report(store.error());
  const auto found = store->read_catalog(told.id);
  if (!found) return report(found.error());
  if (told.id.empty() && !found->selection.empty()) {
    io::note(fmt::format("the newest backup, {}, has only the topics that were named for it; --id chooses another",
                         found->id));
  }
  note_missing_records(*found);
  std::size_t failures = 0;
  {
    io::progress bar("verifying");
    const std::vector<backup::piece> pieces = found->pieces();
    for (std::size_t i = 0; i < pieces.size(); ++i) {
      bar.show(i, pieces.size(), i);
      const auto read = store->read_piece(pieces[i]);
      if (read) continue;
      // A store that is down would fail for each one, slowly.
      if (backup::is_store_outage(read.error())) return report(read.error());
      io::note(printable(read.error().message));
      ++failures;
    }
  }
  if (failures == 0) return print_backup(in, "verified", *found, std::nullopt);
  return report(
      {errc::corrupt_message,
       fmt::format("{} of the backup {} can't be read. 'moldau backup create' makes one that doesn't need them",
                   counted(failures, "object", "objects"), found->id)});
}

int backup_prune(const context& in, const backup_arguments& told) {
  auto store = open_archive(told);
  if (!store) return report(store.error());
  const auto done = store->prune(told.keep, !told.skips_verification);
  if (!done) return report(done.error());
  if (!done->backups.empty()) print_warnings({"Records that only the deleted backups had are deleted for good."});
  if (in.output == output_form::json) {
    print_json({{"deleted_backups", done->backups}, {"deleted_objects", done->pieces}});
  } else {
    fmt::print("deleted {} and {} with records\n", counted(done->backups.size(), "backup", "backups"),
               counted(done->pieces, "object", "objects"));
  }
  return exit_ok;
}

}  // namespace moldau::cli
