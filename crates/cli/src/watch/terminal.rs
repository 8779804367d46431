//! Draws the pages of `quorate watch` on the whole terminal, and handles the user's keys.

use std::io::{self, IsTerminal as _, stdin, stdout};
use std::os::fd::AsFd as _;
use std::sync::mpsc::Receiver;
use std::thread;
use std::time::Duration;

use anyhow::Context as _;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signalfd::SignalFd;
use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use ratatui::layout::Rect;

use crate::page::Page;

/// How long the main thread waits for a key before it looks for new pages and signals again.
const TICK: Duration = Duration::from_millis(50);

/// The number of nodes by which Page Up and Page Down scroll.
const PAGE_ROWS: usize = 10;

const KEYS: &str = " q quits   arrows, Page Up, Page Down: more nodes";

/// Starts a thread that ends the process when the terminal hangs up. crossterm would otherwise read
/// the end of the file in a busy loop.
pub(super) fn exit_on_hangup() {
    thread::spawn(|| {
        let (input, output) = (stdin(), stdout());
        let terminal = if input.is_terminal() {
            input.as_fd()
        } else {
            output.as_fd()
        };
        // poll(2) always reports POLLHUP, so no event needs to be requested.
        let mut hangup = [PollFd::new(terminal, PollFlags::empty())];
        while poll(&mut hangup, PollTimeout::NONE) == Err(Errno::EINTR) {}
        std::process::exit(0)
    });
}

/// Shows `first`, and then each page from `pages`, until the user quits or a termination signal
/// arrives. Restores the terminal afterwards.
pub(super) fn show(
    first: Page,
    pages: &Receiver<Page>,
    termination: &SignalFd,
) -> anyhow::Result<()> {
    let shown = ratatui::try_init().and_then(|mut terminal| {
        let result = run(&mut terminal, first, pages, termination);
        ratatui::restore();
        result
    });
    shown.context("terminal")
}

/// Draws the latest page and scrolls it as the keys ask, until the user quits or a termination
/// signal arrives.
fn run(
    terminal: &mut DefaultTerminal,
    mut page: Page,
    pages: &Receiver<Page>,
    termination: &SignalFd,
) -> io::Result<()> {
    page.keys = KEYS;
    loop {
        terminal.draw(|frame| frame.render_widget(&page, frame.area()))?;
        // Wait for a reason to draw again: a new page, a key, or a new size of the terminal.
        loop {
            if let Ok(Some(_)) = termination.read_signal() {
                return Ok(());
            }
            // Skip to the newest page, and keep the user's scroll position.
            if let Some(latest) = pages.try_iter().last() {
                let scroll = page.scroll;
                page = latest;
                (page.scroll, page.keys) = (scroll, KEYS);
                break;
            }
            // Wait only briefly for the terminal, because signals and pages do not end this wait.
            if !event::poll(TICK)? {
                continue;
            }
            match event::read()? {
                // Some terminals also report the release of a key, which must not scroll again.
                Event::Key(key) if key.kind != KeyEventKind::Release => {
                    if is_quit(key) {
                        return Ok(());
                    }
                    let size = terminal.size()?;
                    scroll(&mut page, key.code, Rect::from(((0, 0).into(), size)));
                    break;
                }
                Event::Resize(..) => break,
                _ => {}
            }
        }
    }
}

fn is_quit(key: KeyEvent) -> bool {
    let control_c = (KeyCode::Char('c'), KeyModifiers::CONTROL);
    matches!(key.code, KeyCode::Char('q') | KeyCode::Esc) || (key.code, key.modifiers) == control_c
}

/// Changes the page's scroll position as a key asks for. `area` is the size of the screen.
fn scroll(page: &mut Page, key: KeyCode, area: Rect) {
    let last = page.last_scroll(area);
    let now = page.scroll.min(last);
    page.scroll = match key {
        KeyCode::Up => now.saturating_sub(1),
        KeyCode::Down => (now + 1).min(last),
        KeyCode::PageUp => now.saturating_sub(PAGE_ROWS),
        KeyCode::PageDown => (now + PAGE_ROWS).min(last),
        KeyCode::Home => 0,
        KeyCode::End => last,
        _ => now,
    };
}
