#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/admin/transaction_commands.hpp"
#include "admin/cli/parser/tree.hpp"
#include "admin/cli/text/units.hpp"

namespace moldau::cli {

void tree::add_transaction() {
  CLI::App& folder = add_folder("transaction", "List, describe and abort transactions, and fence their producers");
  const auto told = std::make_shared<transaction_arguments>();
  CLI::App& list = add(folder, "list", "All transactional ids and their states",
                       [this, told] { return transaction_list(context_, *told); });
  repeated(list.add_option("--state", told->states,
                           "Only in this state: Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or "
                           "CompleteAbort"));
  repeated(list.add_option("--producer-id", told->producer_ids, "Only with this producer id"));
  list.add_option("--longer-than-ms", told->longer_than_ms, "Only transactions that began more than this many ms ago")
      ->transform(to_milliseconds_text)
      ->check(CLI::NonNegativeNumber);
  list.add_option("--pattern", told->pattern, "Only ids that match this regular expression");

  CLI::App& describe = add(folder, "describe", "The producer, state and partitions of transactional ids",
                           [this, told] { return transaction_describe(context_, *told); });
  CLI::App& fence = add(folder, "fence", "Fence the producers of transactional ids, and end their open transactions",
                        [this, told] { return transaction_fence(context_, *told); });
  for (CLI::App* command : {&describe, &fence}) command->add_option("ids", told->ids, "Transactional ids")->required();

  CLI::App& find = add(folder, "find-hanging", "Find hanging transactions, which no coordinator will end",
                       [this, told] { return transaction_find_hanging(context_, *told); });
  CLI::Option* searched = find.add_option("-t,--topic", told->topic, "Only in this topic");
  find.add_option("-p,--partition", told->partition, "Only in this partition")->needs(searched);
  find.add_option("--idle-ms", told->idle_ms, "Only those without a record for this many ms")
      ->transform(to_milliseconds_text)
      ->check(CLI::NonNegativeNumber)
      ->capture_default_str();

  CLI::App& abort = add(folder, "abort", "Abort the open transaction of an id, or a hanging one in a partition",
                        [this, told] { return transaction_abort(context_, *told); });
  CLI::Option* ids = abort.add_option("ids", told->ids, "Transactional ids; their producers are fenced");
  abort.add_option("-t,--topic", told->topic, "The topic of a hanging transaction")->excludes(ids);
  abort.add_option("-p,--partition", told->partition, "Its partition")->excludes(ids);
  abort.add_option("--start-offset", told->start_offset, "Its first offset, as find-hanging shows it")->excludes(ids);
  abort.add_flag("--force", told->force, "Even if it isn't hanging: it may then commit in its other partitions only")
      ->excludes(ids);
}

}  // namespace moldau::cli
