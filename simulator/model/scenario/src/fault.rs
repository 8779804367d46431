//! Defines the faults that a scenario injects into the calls of programs: errors, delays and lost
//! replies.
//!
//! A [`Fault`] is one table `[[fault]]`. It selects calls by their node, service, [`Function`] and
//! [number](CallFilter), and its [`Action`] says what happens to these calls.

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_proto::cpg::Membership;
use quorate_proto::{CsError, ncs_report};

use crate::api::{MCAST, SERVICES, api};

/// A C function that a scenario can name in a fault or in `on_call`: a function of corosync's
/// libraries that contacts the daemon, or a function of Novell's SDK (libncssdk).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Function {
    /// The service that the function talks to, or `None` for a function of libncssdk.
    pub service: Option<Service>,
    pub name: &'static str,
}

impl serde::Serialize for Function {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.name)
    }
}

impl Function {
    /// Returns the function with this name in C, or `None` if the name is unknown or the function
    /// never contacts the daemon.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|function| function.name == name)
    }

    pub fn all() -> impl Iterator<Item = Self> {
        let of_service = |service| {
            let requests = api(service).functions.iter().map(|(name, _)| *name);
            let names = [api(service).initialize].into_iter().chain(requests);
            names.map(move |name| Function {
                service: Some(service),
                name,
            })
        };
        SERVICES
            .into_iter()
            .flat_map(of_service)
            .chain(Self::of_sdk())
    }

    /// Returns the functions of libncssdk that a scenario can name, such as `NCS_Register`.
    pub fn of_sdk() -> impl Iterator<Item = Self> {
        ncs_report::FUNCTIONS.into_iter().map(|name| Function {
            service: None,
            name,
        })
    }

    /// Returns whether the function belongs to libncssdk.
    #[must_use]
    pub fn is_of_sdk(self) -> bool {
        self.service.is_none()
    }

    /// Returns whether a fault may make this function return `error`, which is the name of an error
    /// of libncssdk, such as `NCS_TIMED_OUT`. The result is false for all of corosync's functions.
    pub(crate) fn can_return(self, error: &str) -> bool {
        match error {
            "NCS_TRYLOCK_HELD" => self.name == "NCS_TryLock",
            "NCS_TIMED_OUT" => self.name == "ncs_timed_lock",
            _ => self.is_of_sdk(),
        }
    }

    /// Returns the function that connects to a service, such as `votequorum_initialize`.
    #[must_use]
    pub fn connecting(service: Service) -> Self {
        let name = api(service).initialize;
        Function {
            service: Some(service),
            name,
        }
    }

    /// Returns the function that has sent an encoded request, which begins with the request's id.
    /// Returns `None` if the service does not know the request, or if it is the count of members
    /// that Quorate's `cpg_join` adds. Scenarios thus see the same calls with either library.
    #[must_use]
    pub fn of_request(service: Service, bytes: &[u8]) -> Option<Self> {
        if is_count_of_join(service, bytes) {
            return None;
        }
        let id = i32::from_ne_bytes(*bytes.first_chunk()?);
        let mut functions = api(service).functions.iter();
        let (name, _) = functions.find(|(_, request)| *request == id)?;
        Some(Function {
            service: Some(service),
            name,
        })
    }

    /// Returns whether the function opens a connection to its service, as `cpg_initialize` does.
    #[must_use]
    pub fn connects(self) -> bool {
        self.service.map(Function::connecting) == Some(self)
    }

    /// Returns whether a busy corosync can refuse the function's request with `CS_ERR_TRY_AGAIN`.
    #[must_use]
    pub fn is_refusable(self) -> bool {
        self.service.map(api).is_some_and(|api| {
            let mut functions = api.functions.iter();
            functions.any(|(name, id)| *name == self.name && api.refusable.contains(id))
        })
    }

    /// Returns whether corosync's flow control refuses the function's request while the node
    /// synchronizes or its send queue is full. votequorum is exempt from flow control, and refuses
    /// requests by itself.
    #[must_use]
    pub fn is_flow_controlled(self) -> bool {
        self.is_refusable() && self.service != Some(Service::VoteQuorum)
    }

    /// Returns `Some(true)` if the function subscribes the client to events, `Some(false)` if it
    /// unsubscribes the client, and `None` if it does neither.
    #[must_use]
    pub fn subscribes(self) -> Option<bool> {
        let ends_with = |words: [&str; 3]| words.iter().any(|word| self.name.ends_with(word));
        match self.name {
            _ if ends_with(["_trackstart", "_track_add", "_join"]) => Some(true),
            _ if ends_with(["_trackstop", "_track_delete", "_leave"]) => Some(false),
            _ => None,
        }
    }

    /// Returns whether the function asks for corosync's state: it gets a value as
    /// `votequorum_getinfo` does, begins an iteration, or is a `trackstart`. A program may call
    /// such a function in a busy loop, so the simulator limits the rate of these calls.
    #[must_use]
    pub fn is_query(self) -> bool {
        ["_get", "_iter_init", "_iteration_initialize", "_trackstart"]
            .iter()
            .any(|part| self.name.contains(part))
    }

    #[must_use]
    pub fn has_reply(self) -> bool {
        self.name != MCAST
    }
}

/// Returns whether a request is the one by which Quorate's `cpg_join` counts the group's members.
#[must_use]
pub fn is_count_of_join(service: Service, bytes: &[u8]) -> bool {
    service == Service::Cpg && bytes.starts_with(&Membership::OF_JOIN)
}

/// Returns the corosync service with this name, such as `cpg`.
#[must_use]
pub fn service_named(name: &str) -> Option<Service> {
    SERVICES.into_iter().find(|service| service.name() == name)
}

/// A validated table `[[fault]]`, which selects calls of programs and says what happens to them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// The name by which `fault_on` and `fault_off` refer to the fault. It is empty if the fault
    /// has no name.
    pub name: String,
    /// The nodes on which the fault applies. An empty list means all nodes.
    pub nodes: Vec<NodeId>,
    /// The service whose calls the fault applies to, or `None` for all services.
    pub service: Option<Service>,
    /// The function whose calls the fault applies to, or `None` for all functions.
    pub function: Option<Function>,
    /// Which of the calls with a matching node, service and function are affected.
    pub calls: CallFilter,
    /// Whether the fault applies from the start of the run, and not only after a step's `fault_on`.
    pub on: bool,
    pub action: Action,
}

/// Selects the calls that a fault affects, such as every third, among those that match the fault's
/// node, service and function. These calls are numbered over all clients, from 1 at the start of
/// the run or at the `fault_on` that activates the fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CallFilter {
    /// The numbers of the first and the last affected call.
    Range(u64, u64),
    /// The fault affects every Nth call.
    Every(u64),
    /// The fault affects each call at random, with this probability in millionths.
    Probability(u32),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// The call is not executed, and returns this error.
    Error(CsError),
    /// A call of libncssdk is not executed, and returns the error with this name.
    SdkError(&'static str),
    /// The call reaches the daemon only after this virtual time.
    Delay(Duration),
    /// The call is not executed, and the daemon closes the calling program's connection.
    DropRequest,
    /// The call is executed, but the connection is closed in place of the reply.
    DropReply,
    /// The call is executed, but the daemon withholds its reply until a step ends the fault with
    /// `fault_off`.
    Stall,
    /// Floods programs with duplicate events. Before the call is executed, every client of the
    /// called service on the caller's node gets its latest event of each kind again. The value is
    /// the number of repetitions.
    Burst(u32),
    /// The daemon withholds its events from programs until a step ends the fault with `fault_off`.
    /// Calls are not affected.
    HoldEvents,
}

/// A program's call, reduced to what decides whether a fault or a step's `on_call` applies to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Call {
    pub node: NodeId,
    pub function: Function,
}

impl Fault {
    /// Returns whether the fault is aimed at this service on this node. A fault that is limited to
    /// one function counts as aimed at that function's service.
    #[must_use]
    pub fn concerns(&self, node: NodeId, service: Service) -> bool {
        let of_function = self.function.and_then(|function| function.service);
        self.is_on_node(node) && self.service.or(of_function).is_none_or(|s| s == service)
    }

    fn is_on_node(&self, node: NodeId) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }

    /// Returns whether the node, service and function match, and the fault's action is possible for
    /// that function. `self.calls` then selects among such calls.
    #[must_use]
    pub fn matches(&self, call: &Call) -> bool {
        let Call { node, function } = *call;
        let possible = match self.action {
            Action::SdkError(error) => function.can_return(error),
            _ if function.is_of_sdk() => false,
            Action::HoldEvents => false,
            // A fault that names no function skips the calls for which its action is impossible.
            Action::Error(error) if function.connects() => connect_errno(error).is_some(),
            Action::Error(_) => function.has_reply(),
            Action::Stall | Action::DropReply => function.has_reply() && !function.connects(),
            Action::Delay(_) | Action::DropRequest | Action::Burst(_) => !function.connects(),
        };
        possible
            && self.is_on_node(node)
            && self.service.is_none_or(|own| Some(own) == function.service)
            && self.function.is_none_or(|own| own == function)
    }
}

/// Formats the action as the end of a sentence that begins with the function's name, like `is
/// delayed by 1s`.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Error(error) => write!(f, "returns {}", error),
            Action::SdkError(error) => write!(f, "returns {error}"),
            Action::Delay(time) => write!(f, "is delayed by {time:?}"),
            Action::DropRequest => write!(f, "closes the connection without being executed"),
            Action::DropReply => write!(f, "closes the connection in place of its reply"),
            Action::Stall => write!(f, "receives no reply"),
            Action::Burst(times) => write!(f, "repeats the last events {times} times"),
            Action::HoldEvents => write!(f, "has its events held"),
        }
    }
}

/// Returns the errno that the daemon must send in the connection handshake so that the client
/// library returns `error`. Returns `None` if a fault cannot make a connect call return `error`.
#[must_use]
pub fn connect_errno(error: CsError) -> Option<i32> {
    match error {
        CsError::CS_ERR_TRY_AGAIN => Some(libc::EAGAIN),
        CsError::CS_ERR_ACCESS => Some(libc::EACCES),
        CsError::CS_ERR_LIBRARY => Some(libc::EMFILE),
        CsError::CS_ERR_NOT_SUPPORTED => Some(libc::ENOSYS),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn function_is_found_by_name_and_request() {
        for service in SERVICES {
            for (name, id) in api(service).functions {
                let function = Function::of_request(service, &id.to_ne_bytes()).unwrap();
                assert_eq!((function.service, function.name), (Some(service), *name));
                assert_eq!(Function::named(name), Some(function));
                assert!(!function.connects());
            }
            let connecting = Function::connecting(service);
            assert_eq!(Function::named(connecting.name), Some(connecting));
            assert!(connecting.connects());
        }
        assert_eq!(Function::named("votequorum_finalize"), None);
        assert_eq!(Function::of_request(Service::Cmap, &[0, 0]), None);
    }
}
