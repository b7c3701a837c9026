#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "admin/operations/letter_choice.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"

/// Sends a share group's dead letters back to their queues.
namespace moldau::operations {

struct redrive_clients {
  /// Has the group id that `redrive_progress` names, and doesn't commit by itself.
  client::consumer_options letters;
  /// For a `record_finder`.
  client::consumer_options jobs;
  client::producer_options producer;
};

struct redrive_request {
  std::string group;
  /// By default the group's.
  std::optional<std::string> dead_letter_topic;
  letter_choice choice;
  /// The most dead letters to send back.
  std::optional<std::uint64_t> count;
  /// Includes the letters that were sent or discarded before.
  bool again = false;
  /// Gives the letters up instead of sending them.
  bool discard = false;
  /// Otherwise the letters are only counted.
  bool execute = false;
  /// Takes a sentence about a letter that is skipped or lost. It may quote a record's header.
  std::function<void(const std::string&)> note;
};

struct redrive_outcome {
  std::map<std::string, std::uint64_t> jobs_by_topic;
  std::uint64_t skipped = 0;
  /// The error that has ended the run after these jobs, if any.
  result<void> end;
};

/// Blocks. If the result is an error, no job was sent.
[[nodiscard]] result<redrive_outcome> redrive_dead_letters(client::admin& admin, redrive_clients options,
                                                           const redrive_request& told);

}  // namespace moldau::operations
