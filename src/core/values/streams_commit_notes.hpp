#pragma once

#include <string_view>

/// `moldau group reset` appends these words to the metadata of a Streams application's commits. The application acts on
/// them when it starts, and its next commit removes them.
namespace moldau::values {

/// A time in ms follows. Later times of the commit go back to it.
inline constexpr std::string_view stream_time_note = " stream-time=";
/// The stores go on although their changelogs have lost rows.
inline constexpr std::string_view state_loss_note = " accept-state-loss";

}  // namespace moldau::values
