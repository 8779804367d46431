//! Schedules the threads that blocked or were woken during a turn, and releases each thread when
//! its virtual time comes.
//!
//! To *admit* a thread is to queue it for the virtual time at which it may run: a seeded delay
//! after its wake-up, or after its deadline. To *release* it is to send the reply that lets it run.
//! An *urgent* thread belongs to a command that checks the scenario, or was woken while one runs,
//! and is released without a delay.

use std::time::Duration;

use quorate_preload_protocol::{NEVER, NO_TURNS};

use super::{Phase, WaitSortKey, Waits};
use crate::descriptors::ReadyWait;
use crate::findings::{Activity, ActivityKind};
use crate::ids::{ThreadId, WaitId};
use crate::page::Page;
use crate::process;
use crate::turns::TurnPlan;

impl Waits {
    /// Ends the current turn, and admits the threads that blocked or were woken during it.
    pub(crate) fn end_turn(&mut self, page: &mut Page) {
        page.next_turn();
        self.admit_all(page);
    }

    /// Admits the threads that have just blocked or been woken. Unlike `end_turn`, this leaves a
    /// thread that is still running its permission to run.
    pub(crate) fn admit_all(&mut self, page: &Page) {
        let holder = self
            .holder
            .take()
            .and_then(|holder| self.by_thread.get(&holder));
        if let Some(waiter) = holder
            .and_then(|id| self.waiters.get_mut(id))
            .filter(|it| it.phase == Phase::Running)
        {
            // The thread's turn has ended although the thread has announced no wait.
            waiter.was_silent = true;
            self.something_happened();
        }
        self.poll_descriptors();
        while let Some(changed) = self.changed.pop_first() {
            self.admit(changed.id, page);
        }
    }

    /// Ends the waits for which a descriptor that the simulation watches has become ready.
    fn poll_descriptors(&mut self) {
        for ReadyWait { id, number } in self.descriptors.take_ready() {
            let Some(waiter) = self.waiters.get_mut(&id) else {
                continue;
            };
            waiter.ready_for = waiter.ready_for.max(number);
            if waiter.phase == Phase::Waiting && waiter.wait.number == number {
                self.end(id);
            }
        }
    }

    /// Queues a thread for a random delay after its wake-up, or after its deadline if it is still
    /// blocked. A blocked thread without a deadline is not queued. Does nothing in an unseeded run.
    fn admit(&mut self, id: WaitId, page: &Page) {
        let (Some(turns), Some(waiter), now) =
            (&mut self.turns, self.waiters.get_mut(&id), page.now())
        else {
            return;
        };
        let stream = waiter
            .stream
            .get_or_insert_with(|| turns.stream(waiter.id.process, now));
        turns.draw(waiter.id.process, stream, &waiter.wait, now);
        let tie_breaker = stream.key;
        let delay = if stream.is_check { 0 } else { stream.delay };
        // A check command that keeps yielding is waiting for something, so let virtual time pass.
        let is_urgent = turns.is_exempt(stream, now) && !stream.keeps_yielding();
        let due = match waiter.phase {
            Phase::Ready if is_urgent => return self.urgent.push_back(id),
            Phase::Ready => now + stream.delay,
            _ if waiter.wait.deadline == NEVER => return,
            _ => page.due(waiter.wait.deadline).saturating_add(delay),
        };
        self.place(WaitSortKey {
            due,
            tie_breaker,
            id,
        });
    }

    /// Returns the node id for each long stall that has begun since the last call.
    pub(crate) fn take_stalls(&mut self) -> Vec<u32> {
        let processes = self
            .turns
            .iter_mut()
            .flat_map(|turns| turns.long_stalls.drain(..));
        processes.filter_map(process::node_of).collect()
    }

    /// Releases the thread whose timeout or delay ends first. Virtual time must have reached that
    /// moment.
    pub(crate) fn release_next(&mut self, page: &mut Page) -> Option<ThreadId> {
        let id = self.order.first()?.id;
        let waiter = self.waiters.get(&id)?;
        if waiter.phase == Phase::Waiting {
            page.pass(waiter.wait.deadline);
        }
        self.release(id, page)
    }

    /// Releases one thread that must run before virtual time advances. Urgent threads come first,
    /// and then the threads that must retry a call to learn whether their wait is over, as on a
    /// shared semaphore.
    pub(crate) fn release_urgent(&mut self, page: &mut Page) -> Option<ThreadId> {
        if let Some(id) = self.urgent.pop_front() {
            return self.release(id, page);
        }
        // Among the threads that are due to retry and have not timed out, the seeded key chooses
        // one. A retry is no turn, so it gets no number and no plan.
        let due = self.retrying.iter().filter(|(_, is_due)| **is_due);
        let due = due.filter_map(|(id, _)| self.waiters.get_key_value(id));
        let due = due.filter(|(_, waiter)| waiter.wait.deadline > page.shown());
        let (&id, waiter) = due.min_by_key(|(_, it)| it.stream.as_ref().map(|it| it.key))?;
        self.holder = Some(waiter.id);
        self.send_reply(id, NO_TURNS, TurnPlan::default());
        self.holder
    }

    /// Releases all ready threads of the chosen processes out of turn, because the thread that is
    /// still running may be waiting for them. `is_chosen` selects the processes by pid. Returns
    /// whether any thread was released.
    pub(crate) fn release_early(
        &mut self,
        page: &mut Page,
        mut is_chosen: impl FnMut(u32) -> bool,
    ) -> bool {
        self.poll_descriptors();
        let mut chosen = Vec::from_iter(self.ready.iter().copied());
        chosen.retain(|id| {
            self.waiters
                .get(id)
                .is_some_and(|waiter| is_chosen(waiter.id.process))
        });
        for &id in &chosen {
            self.admit(id, page);
            self.send_reply(id, NO_TURNS, TurnPlan::default());
            page.suspend_turns();
            self.dirty.includes_all = true;
            if !self
                .process(id)
                .is_some_and(|it| self.tracers.contains(&it))
            {
                self.something_happened();
            }
        }
        !chosen.is_empty()
    }

    /// Releases a thread, and returns it. In a seeded run, this begins the thread's turn.
    fn release(&mut self, id: WaitId, page: &mut Page) -> Option<ThreadId> {
        let waiter = self.waiters.get_mut(&id)?;
        let thread @ ThreadId { process, .. } = waiter.id;
        let (Some(turns), Some(stream)) = (&mut self.turns, &mut waiter.stream) else {
            self.send_reply(id, NO_TURNS, TurnPlan::default());
            return Some(thread);
        };
        if let Some(activities) = &mut self.activities {
            activities.push(Activity {
                at: Duration::from_nanos(page.now()),
                program: format!("{}, thread {}", process::title(process), stream.ordinal),
                kind: ActivityKind::Continues(waiter.wait.call.name().to_owned()),
            });
        }
        let plan = turns.begin(process, stream, page.now());
        self.holder = Some(thread);
        self.send_reply(id, page.next_turn(), plan);
        Some(thread)
    }
}
