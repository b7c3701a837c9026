#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/backup/backup_commands.hpp"
#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {

void tree::add_backup() {
  const auto told = std::make_shared<backup_arguments>();
  const auto add_command = [&](CLI::App& to, const char* name, const char* what,
                               int (*run)(const context&, const backup_arguments&)) -> CLI::App& {
    CLI::App& command = add(to, name, what, [this, told, run] { return run(context_, *told); });
    command.add_option("url", told->url, "Where the backups are: s3://bucket/prefix, or a folder")->required();
    repeated(command.add_option("--store", told->store_settings, "A setting of the S3 connection, as name=value"));
    command.add_option("--store-config", told->store_file, "A properties file with settings of the S3 connection");
    return command;
  };
  CLI::App& folder = add_folder("backup", "Back up topics, groups, schemas, ACLs and quotas to S3 or a folder");
  CLI::App& create =
      add_command(folder, "create", "Make a backup; it copies only the records that the last one lacks", backup_create);
  repeated(create.add_option("-t,--topic", told->topics, "A topic to back up; by default all"));
  repeated(create.add_option("--exclude", told->excluded, "Leave out topics that match this regular expression"));
  create.add_flag("--full", told->is_full, "Copy all records again");
  create.add_flag("--no-verify", told->skips_verification, "Share the last backup's records without reading them");
  create.add_flag("--no-acls", told->leaves_acls_out, "Leave the ACLs out");
  add_command(folder, "list", "List the backups", backup_list);
  add_command(folder, "verify", "Read a whole backup, and compare its checksums", backup_verify)
      .add_option("--id", told->id, "The backup; by default the newest");
  CLI::App& prune =
      add_command(folder, "prune", "Delete old backups, and the records that only they need", backup_prune);
  prune.add_option("--keep", told->keep, "How many of the newest backups stay")->required()->check(positive_count());
  prune.add_flag("--no-verify", told->skips_verification, "Delete without reading the newest backup first");

  CLI::App& restore = add_command(
      app_, "restore", "Restore a backup, with its offsets, into a cluster that lacks its topics", backup_restore);
  restore.add_option("--id", told->id, "The backup; by default the newest");
  repeated(restore.add_option("-t,--topic", told->topics,
                              "Restore only this topic, the groups' offsets in it and its Deny ACLs"));
  repeated(restore.add_option("--exclude", told->excluded, "Leave out topics that match this regular expression"));
  restore
      .add_option("--replication-factor", told->replication_factor,
                  "Replicas of each partition; by default as saved, or up to three for a smaller cluster's backup")
      ->check(positive_count());
  repeated(restore.add_option("-c,--config", told->topic_settings,
                              "A setting for every topic, as name=value, or for one, as topic:name=value"));
  restore.add_option("--as", told->new_name, "Restore the one --topic under this name, without the groups' offsets")
      ->check([](const std::string& name) { return std::string(name.empty() ? "the name is empty" : ""); });
  restore.add_flag("--no-acls", told->leaves_acls_out, "Leave the ACLs out");
}

}  // namespace moldau::cli
