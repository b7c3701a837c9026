#include "python/binding/gil.hpp"

#include <csignal>
#include <optional>
#include <utility>

#include "core/base/assert.hpp"
#include "moldau/streams/processor.hpp"

namespace moldau::python {
namespace {

struct gil_batch {
  bool is_open = false;
  bool has_gil = false;
  PyGILState_STATE before = PyGILState_LOCKED;
};
thread_local gil_batch batch;

/// Keeps an engine thread's Python state between batches, with its `threading.local` values and its decimal context.
struct kept_thread_state {
  bool is_kept = false;

  ~kept_thread_state() {
    if (!is_kept || Py_IsInitialized() == 0) return;
    PyEval_RestoreThread(PyGILState_GetThisThreadState());
    PyGILState_Release(PyGILState_UNLOCKED);
  }
};
thread_local kept_thread_state thread_state;

/// The GIL guards it.
std::optional<sigset_t> python_signal_mask;

/// The engine's threads begin with all signals blocked. A process that a Python function starts would inherit that, and
/// ignore SIGTERM.
void adopt_python_signal_mask() {
  if (python_signal_mask) ::pthread_sigmask(SIG_SETMASK, &*python_signal_mask, nullptr);
}

}  // namespace

void remember_signal_mask() {
  sigset_t mask{};
  ::pthread_sigmask(SIG_SETMASK, nullptr, &mask);
  // The engine's writes to sockets rely on this.
  ::sigaddset(&mask, SIGPIPE);
  python_signal_mask = mask;
}

with_gil::with_gil() {
  if (batch.has_gil) return;
  // No error policy may skip a record with this code.
  if (Py_IsInitialized() == 0) throw streams::record_refused(errc::network_exception, "Python has shut down");
  const bool is_new_thread = PyGILState_GetThisThreadState() == nullptr;
  before_ = PyGILState_Ensure();
  if (is_new_thread) {
    static_cast<void>(PyGILState_Ensure());
    thread_state.is_kept = true;
    adopt_python_signal_mask();
  }
  releases_ = !batch.is_open;
  if (batch.is_open) batch = {.is_open = true, .has_gil = true, .before = before_};
}

with_gil::~with_gil() {
  if (releases_) PyGILState_Release(before_);
}

without_gil::without_gil()
    : was_in_batch_(std::exchange(batch.is_open, false)),
      had_batch_gil_(std::exchange(batch.has_gil, false)),
      state_(PyEval_SaveThread()) {}

without_gil::~without_gil() {
  PyEval_RestoreThread(state_);
  batch.is_open = was_in_batch_;
  batch.has_gil = had_batch_gil_;
}

void begin_gil_batch() {
  MOLDAU_ASSERT(!batch.is_open);
  batch.is_open = true;
}

void end_gil_batch() {
  const gil_batch ended = std::exchange(batch, {});
  if (ended.has_gil) PyGILState_Release(ended.before);
}

bool is_engine_thread() {
  return thread_state.is_kept;
}

}  // namespace moldau::python
