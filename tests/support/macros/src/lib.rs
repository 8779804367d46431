//! The attributes that declare tests; `quorate_testkit::suite` shows their use.
//!
//! Each attribute leaves its function as it is, and appends a call of `declare!`.

use proc_macro::{Group, Ident, TokenStream, TokenTree};

/// Declares a function as a test. The arguments are strings that list what the test requires.
#[proc_macro_attribute]
pub fn test(needs: TokenStream, function: TokenStream) -> TokenStream {
    let (name, parameters) = signature(&function);
    let method = if parameters.stream().is_empty() {
        "test_with"
    } else {
        "test_on"
    };
    declare(function, &format!("{method}, {name}, [{needs}]"))
}

/// Declares a function that adds a test for each row of a table, or for each file of a directory.
#[proc_macro_attribute]
pub fn test_table(arguments: TokenStream, function: TokenStream) -> TokenStream {
    assert!(arguments.is_empty(), "each row states its own requirements");
    let (name, _) = signature(&function);
    declare(function, &name.to_string())
}

fn signature(function: &TokenStream) -> (Ident, Group) {
    let tokens = function.clone().into_iter();
    let mut after_fn = tokens.skip_while(|it| it.to_string() != "fn").skip(1);
    match (after_fn.next(), after_fn.next()) {
        (Some(TokenTree::Ident(name)), Some(TokenTree::Group(parameters))) => (name, parameters),
        _ => panic!("expected a function without type parameters"),
    }
}

fn declare(mut function: TokenStream, arguments: &str) -> TokenStream {
    let call = format!("::quorate_testkit::declare!({arguments});");
    let call: TokenStream = call.parse().expect("the call consists of valid tokens");
    function.extend(call);
    function
}
