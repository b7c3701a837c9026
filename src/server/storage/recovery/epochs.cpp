// A log's leader epochs in recovery.
#include <string>
#include <utility>

#include "server/storage/recovery/steps.hpp"

namespace moldau::storage::recovery {

result<void> read_epochs(recovery_state& state) {
  const std::string path = rt::join_path(state.options.directory, names::leader_epochs);
  if (!state.files.exists(path)) return {};
  MOLDAU_TRY_ASSIGN(const shared_bytes content, state.files.read_file(path));
  state.epochs_text = std::string(as_text(content));
  auto parsed = epoch_cache::parse(state.epochs_text);
  if (!parsed) {
    state.log.warn("{} can't be read: {}", path, parsed.error().message);
    return {};
  }
  state.out.epochs = *std::move(parsed);
  return {};
}

result<void> check_epochs(recovery_state& state) {
  if (state.out.log_start == state.out.log_end) return {};
  // Epochs reach the disk before their batches, so a file that is current knows the epoch of the last batch.
  if (!state.last_batch || state.last_batch->last + 1 != state.out.log_end) {
    MOLDAU_TRY_ASSIGN(state.last_batch, find_last_epoch(state.files, state.out.segments));
  }
  if (state.last_batch && state.last_batch->last >= state.out.log_start && state.last_batch->epoch >= leader_epoch(0)) {
    state.are_epochs_wrong |= state.out.epochs.epoch_for(state.last_batch->last) != state.last_batch->epoch;
  }
  if (!state.are_epochs_wrong) return {};
  state.log.warn("{} is missing, damaged or outdated, and is rebuilt from the batches",
                 rt::join_path(state.out.directory, names::leader_epochs));
  MOLDAU_TRY_ASSIGN(state.out.epochs, read_epochs_from_batches(state.files, state.out.segments));
  return {};
}

result<void> save_epochs(recovery_state& state) {
  state.out.epochs.truncate_from_end(state.out.log_end);
  // The evidence of missing segments stays for the next start.
  state.out.epochs.truncate_from_start(state.out.missing_from.value_or(state.out.log_start));
  const std::string text = state.out.epochs.encode();
  if (text == state.epochs_text || (state.epochs_text.empty() && state.out.epochs.entries().empty())) return {};
  return state.files.write_file_atomically(rt::join_path(state.options.directory, names::leader_epochs),
                                           as_bytes(text));
}

}  // namespace moldau::storage::recovery
