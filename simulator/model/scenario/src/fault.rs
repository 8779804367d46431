//! Fault injection: errors, delays and lost replies of a simulated corosync.
//!
//! A [`Fault`] selects calls and says what happens to them.

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_proto::{CsError, ncs_report};

use crate::api::{MCAST, SERVICES, api};

/// A function of corosync's C API that sends the daemon a request, or a function of Novell's SDK.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Function {
    /// The service of corosync, or `None` for a function of the SDK.
    pub service: Option<Service>,
    /// Its name in C.
    pub name: &'static str,
}

impl serde::Serialize for Function {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.name)
    }
}

impl Function {
    /// The function with this name; `None` if it does not exist or sends no request.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|function| function.name == name)
    }

    /// All functions of corosync's libraries that send a request, and those of the SDK.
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

    /// All functions of Novell's SDK.
    pub fn of_sdk() -> impl Iterator<Item = Self> {
        ncs_report::FUNCTIONS.into_iter().map(|name| Function {
            service: None,
            name,
        })
    }

    /// Whether this is a function of Novell's SDK.
    #[must_use]
    pub fn is_of_sdk(self) -> bool {
        self.service.is_none()
    }

    /// Whether this is a function of the SDK that can return this error of the SDK.
    pub(crate) fn can_return(self, error: &str) -> bool {
        match error {
            "NCS_TRYLOCK_HELD" => self.name == "NCS_TryLock",
            "NCS_TIMED_OUT" => self.name == "ncs_timed_lock",
            _ => self.is_of_sdk(),
        }
    }

    /// The function that connects to a service, such as `votequorum_initialize`.
    #[must_use]
    pub fn connecting(service: Service) -> Self {
        let name = api(service).initialize;
        Function {
            service: Some(service),
            name,
        }
    }

    /// The function that sends this request; `None` if the service does not know the request.
    #[must_use]
    pub fn of_request(service: Service, bytes: &[u8]) -> Option<Self> {
        let id = i32::from_ne_bytes(*bytes.first_chunk()?);
        let mut functions = api(service).functions.iter();
        let (name, _) = functions.find(|(_, request)| *request == id)?;
        Some(Function {
            service: Some(service),
            name,
        })
    }

    /// Whether it connects.
    #[must_use]
    pub fn connects(self) -> bool {
        self.service.map(Function::connecting) == Some(self)
    }

    /// Whether a busy corosync can refuse its request with `CS_ERR_TRY_AGAIN`. The model's flow
    /// control and the faults of a search both follow this rule.
    #[must_use]
    pub fn is_refusable(self) -> bool {
        self.service.map(api).is_some_and(|api| {
            let mut functions = api.functions.iter();
            functions.any(|(name, id)| *name == self.name && api.refusable.contains(id))
        })
    }

    /// Whether flow control refuses its request. votequorum is exempt, and refuses by itself.
    #[must_use]
    pub fn is_flow_controlled(self) -> bool {
        self.is_refusable() && self.service != Some(Service::VoteQuorum)
    }

    /// Whether the client receives events after it; `None` if it changes nothing.
    #[must_use]
    pub fn subscribes(self) -> Option<bool> {
        let ends_with = |words: [&str; 3]| words.iter().any(|word| self.name.ends_with(word));
        match self.name {
            _ if ends_with(["_trackstart", "_track_add", "_join"]) => Some(true),
            _ if ends_with(["_trackstop", "_track_delete", "_leave"]) => Some(false),
            _ => None,
        }
    }

    /// Whether it only asks for the present state, so that a program may poll with it.
    #[must_use]
    pub fn is_query(self) -> bool {
        ["_get", "_iter_init", "_iteration_initialize", "_trackstart"]
            .iter()
            .any(|part| self.name.contains(part))
    }

    /// Whether the daemon replies to it.
    #[must_use]
    pub fn has_reply(self) -> bool {
        self.name != MCAST
    }
}

/// The service with this name.
#[must_use]
pub fn service_named(name: &str) -> Option<Service> {
    SERVICES.into_iter().find(|service| service.name() == name)
}

/// A fault that is applied to clients' calls.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// The name that steps of a scenario use; empty if none does.
    pub name: String,
    /// The nodes; empty for all.
    pub nodes: Vec<NodeId>,
    /// The service; `None` for all.
    pub service: Option<Service>,
    /// The function; `None` for all.
    pub function: Option<Function>,
    /// Which of the matching calls.
    pub calls: CallFilter,
    /// Whether it is on at the start.
    pub on: bool,
    /// What happens to the call.
    pub action: Action,
}

/// Selects calls by their number, counted over all clients from 1 when the fault is switched on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CallFilter {
    /// The first and the last.
    Range(u64, u64),
    /// Every n-th.
    Every(u64),
    /// Each with this probability in millionths.
    Probability(u32),
}

/// What happens to a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// It is not executed and returns this error.
    Error(CsError),
    /// A call of the SDK is not executed, and returns the error with this name.
    SdkError(&'static str),
    /// It reaches the daemon after this virtual time.
    Delay(Duration),
    /// It is not executed, and the connection is closed.
    DropRequest,
    /// It is executed, and the connection is closed in place of the reply.
    DropReply,
    /// It is executed, and the reply is held until the fault is switched off.
    Stall,
    /// Before it is executed, all connections to the service on that node receive their last events
    /// again, this many times.
    Burst(u32),
    /// Calls are not affected; events are held until the fault is switched off.
    HoldEvents,
}

/// A client's call, as it reaches the daemon.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Call {
    /// The node of the daemon.
    pub node: NodeId,
    /// The function.
    pub function: Function,
}

impl Fault {
    /// Whether it applies to this service on this node.
    #[must_use]
    pub fn concerns(&self, node: NodeId, service: Service) -> bool {
        let of_function = self.function.and_then(|function| function.service);
        self.is_on_node(node) && self.service.or(of_function).is_none_or(|s| s == service)
    }

    fn is_on_node(&self, node: NodeId) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }

    /// Whether it counts this call.
    #[must_use]
    pub fn matches(&self, call: &Call) -> bool {
        let Call { node, function } = *call;
        let possible = match self.action {
            Action::SdkError(error) => function.can_return(error),
            _ if function.is_of_sdk() => false,
            Action::HoldEvents => false,
            // A fault of all functions applies to those that the action is possible for.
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

/// Completes a sentence that begins with the function's name.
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

/// The errno in the handshake that makes a client library return `error`.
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
