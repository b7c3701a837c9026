#pragma once

#include <functional>
#include <memory>

#include "admin/cli/cluster/cluster_commands.hpp"
#include "admin/cli/commands.hpp"

// CLI11 is slow to compile, so only the sources that add options include it.
namespace CLI {
class App;
class Option;
class Validator;
}  // namespace CLI

namespace moldau::cli {

/// The command line's grammar: every subcommand and option, and what to call for the one that was chosen.
class tree {
 public:
  explicit tree(const hooks& given);
  tree(const tree&) = delete;
  tree& operator=(const tree&) = delete;
  ~tree();

  [[nodiscard]] CLI::App& app() { return app_; }
  /// Empty, or the end of a sentence about a command that this program lacks.
  [[nodiscard]] const std::string& refusal() const { return refusal_; }
  /// After a successful parse.
  [[nodiscard]] int run_chosen();

 private:
  using body = std::function<int()>;

  /// An option that may come several times, one value each time. With extra arguments allowed, as they are for lists,
  /// CLI11 would take "[a,b]" apart.
  static CLI::Option* repeated(CLI::Option* option);
  static CLI::Validator count();
  static CLI::Validator positive_count();
  static CLI::Validator positive();
  CLI::App& add(CLI::App& to, const std::string& name, const std::string& what, body run);
  CLI::App& add_folder(const std::string& name, const std::string& what);

  /// In tree_commands.cpp. The first program of `./dev up` defines its own, with fewer commands.
  void add_commands();
  void add_up();
  void add_start();
  void add_demo();
  void add_manual();
  void add_profile();
  void add_topic();
  void add_produce();
  void add_consume();
  void add_group();
  void add_transaction();
  void add_schema();
  void add_registry_option(CLI::App& to);
  void add_config();
  void add_cluster();
  void add_cluster_generate(CLI::App& cluster);
  void add_cluster_moves(CLI::App& cluster);
  void add_acl();
  void add_quota();
  void add_user();
  void add_manifests();
  void add_log();
  void add_debug();
  void add_perf();
  void add_mirror();
  void add_backup();
  void add_streams();
  void add_connect();
  void add_completion();

  const hooks& given_;
  std::unique_ptr<CLI::App> root_;
  CLI::App& app_;
  context context_;
  std::string output_ = "table";
  body chosen_;
  std::string refusal_;

  start_arguments start_;
  std::vector<std::string> start_overrides_;
  topic_arguments topic_;
  std::string records_topic_;
  std::vector<std::string> records_before_;
  produce_arguments produce_;
  consume_arguments consume_;
  group_arguments group_;
  config_arguments config_;
  cluster_arguments cluster_;
  std::vector<std::int32_t> brokers_;
  std::vector<std::string> feature_changes_;
  bool downgrade_ = false;
  bool unsafe_ = false;
  log_arguments log_;
  perf_arguments perf_;
  mirror_arguments mirror_;
  connect_arguments connect_;
  std::vector<std::string> connect_overrides_;
  std::string shell_;
};

}  // namespace moldau::cli
