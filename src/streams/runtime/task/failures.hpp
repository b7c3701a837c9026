#pragma once

#include <string>
#include <string_view>

#include "moldau/core/record.hpp"
#include "moldau/streams/errors.hpp"
#include "moldau/streams/metrics.hpp"
#include "streams/operators/exceptions.hpp"

/// The way of a failed record to the application's handlers and to the dead-letter topic.
namespace moldau::streams {

struct application_options;
class record_output;

/// The group is rebalancing, or has gone on without this member.
[[nodiscard]] constexpr bool is_about_the_group(errc code) {
  return code == errc::rebalance_in_progress || code == errc::illegal_generation || code == errc::unknown_member_id;
}
/// The transaction or its producer is lost, but a new producer may succeed.
[[nodiscard]] constexpr bool is_about_the_transaction(errc code) {
  return code == errc::producer_fenced || code == errc::invalid_producer_epoch || code == errc::invalid_txn_state ||
         code == errc::transaction_abortable || code == errc::invalid_producer_id_mapping ||
         code == errc::unknown_producer_id || code == errc::out_of_order_sequence_number ||
         code == errc::concurrent_transactions;
}
/// Whether polling again may help. A damaged batch fails at every poll.
[[nodiscard]] inline bool is_transient_read_error(const error& why) {
  return why.retriable() && why.code != errc::corrupt_message;
}

/// A sentence that names the node, the record and the reason.
[[nodiscard]] std::string describe(const failed_record& record);

/// Sends `source` to the dead-letter topic, with headers that say why. `source` is null for a punctuation.
/// `store` names the store that `source` comes from, if it is no input record.
[[nodiscard]] result<void> send_dead_letter(record_output& to, const std::string& topic, const failed_record& record,
                                            const record_view* source, std::string_view store = {});

/// The topic that an application creates if a policy needs one and `dead_letter_topic` is empty.
[[nodiscard]] std::string default_dead_letter_topic(const application_options& options);

[[nodiscard]] const error_policy& policy_of(const application_options& options, failed_step at);

/// Asks the handler of the failed step, and logs and counts a record that is left out. Throws what the handler throws.
[[nodiscard]] on_error ask_handler(const application_options& options, const failed_record& record,
                                   record_counts& counts);

}  // namespace moldau::streams
