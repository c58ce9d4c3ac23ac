use super::{parse, parse_with, quoted, record};
use crate::Checks;

const ORDER: &str = "{
  'type': 'record',
  'name': 'Order',
  'namespace': 'shop',
  'fields': [
    {'name': 'id', 'type': 'long', 'doc': 'Größe'},
    {'name': 'price', 'type': {'type': 'bytes', 'logicalType': 'decimal', 'precision': 9}}
  ]
}
";

#[test]
fn a_schema_as_people_save_it_is_the_same_schema() {
    let order = parse(ORDER);
    for saved in [
        format!("\u{feff}{ORDER}"),
        ORDER.replace('\n', "\r\n"),
        ORDER.replace('\n', " // a note\r"),
        ORDER.replace("  ", "\t"),
        format!("/* A license\n */\n{ORDER}\n// The end"),
        ORDER.replace("öß", r"\u00f6\u00DF"),
        ORDER.replace("'name': 'id', 'type': 'long'", "'type': {'type': 'long'}, 'name': 'id'"),
        ORDER.replace("'Order'", "'shop.Order'").replace("'shop',", "'ignored',"),
        ORDER.replace("'doc'", "'order': 'ASCENDING', 'aliases': [], 'doc'"),
    ] {
        assert_eq!(parse(&saved).canonical(), order.canonical(), "{saved}");
    }
    let reordered = parse(&ORDER.replace(
        "'logicalType': 'decimal', 'precision': 9",
        "'precision': 9, 'logicalType': 'decimal'",
    ));
    assert_ne!(reordered.canonical(), order.canonical());
    assert_eq!(reordered.normalized(), order.normalized());
    assert!(reordered.is_equivalent(&order));
    for (old, new) in
        [("Größe", "Size"), ("9", "8"), ("shop", "store"), ("'long'", "'long','default':0")]
    {
        assert!(!parse(&ORDER.replace(old, new)).is_equivalent(&order), "{new}");
    }
    assert_eq!(order.record_name(&[]).as_deref(), Some("shop.Order"));
}

#[test]
fn mistakes_have_line_and_cause() {
    for (old, new, message) in [
        ("'long'", "'lng'", "line 6: the type `shop.lng` is neither primitive nor defined"),
        (
            "'long'",
            "'array', 'items': 'int'",
            "line 6: `array` alone is no type; write 'type': {'type': 'array', ...}",
        ),
        ("'long'", "[null, 'long']", "line 6: the type null needs quotes"),
        (
            "'long'",
            "['long', {'type': 'long', 'x': 1}]",
            "line 6: the union has the type `long` twice",
        ),
        ("'long'", "['null', ['long']]", "line 6: a union cannot contain a union"),
        (
            "'long'",
            "'long', 'default': null",
            "line 6: the default of the field `id`, null, is not of the type long; a union",
        ),
        ("'long'", "'int', 'default': 2147483648", "line 6: the default of the field `id`"),
        (
            "'long'",
            "'long', 'order': 'up'",
            "line 6: expected the order ascending, descending or ignore, found 'up'",
        ),
        ("'long'", "{'type': 'fixed', 'name': 'F', 'size': -1}", "line 6: expected a size from 0"),
        (
            "'long'",
            "{'type': 'enum', 'name': 'E', 'symbols': ['A', 'A']}",
            "line 6: the enum has the symbol `A` twice",
        ),
        (
            "'long'",
            "{'type': 'enum', 'name': 'E', 'symbols': [], 'default': 'A'}",
            "line 6: the default `A` is not a symbol",
        ),
        (
            "'long'",
            "{'type': 'fixed', 'name': 'Order', 'size': 1}",
            "line 6: the type `shop.Order` has two different definitions",
        ),
        ("'type': 'long', ", "", "line 6: the field `id` has no 'type'"),
        ("'id'", "'order-id'", "line 6: the field name `order-id` is invalid: use the letters"),
        ("'price'", "'id'", "line 7: the record has the field `id` twice"),
        ("'shop'", "'my-shop.eu'", "line 4: the namespace part `my-shop` is invalid"),
        ("'Order'", "'1st'", "line 3: the name `1st` is invalid"),
        ("'fields'", "'Fields'", "line 1: the record has no 'fields'"),
        ("9}}", "9}},", "line 7: JSON allows no comma before `]`"),
    ] {
        for text in [ORDER.to_owned(), ORDER.replace('\n', "\r\n")] {
            let error = parse_with(&text.replace(old, new), &[], Checks::New).unwrap_err();
            assert!(error.to_string().starts_with(&quoted(message)), "{new}: {error}");
        }
    }
}

#[test]
fn stored_schemas_and_references_skip_the_checks_of_names_and_defaults() {
    let stored = record("my-shop.R", "{'name':'a b','type':'string','default':null}");
    assert!(parse_with(&stored, &[], Checks::New).is_err());
    assert!(parse_with(&stored, &[], Checks::None).is_ok());
    assert!(parse_with("['null','my-shop.R']", &[&stored], Checks::New).is_ok());
}

#[test]
fn texts_are_those_of_java() {
    let field = |rest: &str| record("R", &format!("{{'name':'a','type':{rest}}}"));
    // As sent, canonical, and normalized; empty if it equals the previous one.
    for (sent, canonical, normalized) in [
        ("'float','default':1", "", "'float','default':1.0"),
        ("'float','default':0.123456789", "", "'float','default':0.12345679"),
        ("'double','default':'1e7'", "'double','default':1.0E7", ""),
        ("'double','default':'NaN'", "", ""),
        ("['null','string'],'default':'x'", "", ""),
        (
            "'int','x':[1e-3,0.00099,1.50,-0,-0.0,5e-324,123456789012345678901]",
            "'int','x':[0.001,9.9E-4,1.5,0,-0.0,4.9E-324,123456789012345678901]",
            "",
        ),
        ("{'type':'int','doc':'dropped'}", "'int'", ""),
        ("{'type':'R','x':1}", "'R'", ""),
        (
            "{'type':'error','name':'E','doc':'','fields':[]}",
            "",
            "{'type':'record','name':'E','fields':[]}",
        ),
        (
            "{'type':'bytes','scale':0,'a':1,'q':1,'precision':4,'logicalType':'decimal'}",
            "",
            "{'type':'bytes','logicalType':'decimal','precision':4,'a':1,'q':1,'scale':0}",
        ),
        (
            "{'type':'int','logicalType':'uuid','a':1}",
            "",
            "{'type':'int','a':1,'logicalType':'uuid'}",
        ),
        (
            "{'type':'fixed','name':'n.F','size':1,'aliases':['n.Z','m.A','Z','int']}",
            "{'type':'fixed','name':'F','namespace':'n','size':1,'aliases':['Z','m.A','n.int']}",
            "{'type':'fixed','name':'F','namespace':'n','size':1,'aliases':['m.A','Z','n.int']}",
        ),
        (
            "'F'},{'name':'b','type':{'type':'fixed','name':'F','size':1}",
            "{'type':'fixed','name':'F','size':1}},{'name':'b','type':'F'",
            "",
        ),
    ] {
        let canonical = if canonical.is_empty() { sent } else { canonical };
        let normalized = if normalized.is_empty() { canonical } else { normalized };
        let schema = parse(&field(sent));
        assert_eq!(schema.canonical(), quoted(&field(canonical)));
        assert_eq!(schema.normalized(), quoted(&field(normalized)));
    }
}

#[test]
fn references_are_printed_by_name_and_equal_their_inlined_form() {
    let unit = "{'type':'enum','name':'Unit','symbols':['EUR']}";
    let money = record("Money", &format!("{{'name':'unit','type':{unit}}}"));
    let tax =
        record("Tax", &format!("{{'name':'unit','type':{unit}}},{{'name':'sum','type':'Money'}}"));
    let order = |tax: &str| record("Order", &format!("{{'name':'tax','type':{tax}}}"));
    let schema = parse_with(&order("'Tax'"), &[&money, &tax], Checks::New).unwrap();
    assert_eq!(schema.canonical(), quoted(&order("'Tax'")));
    let inlined = order(&tax.replace("'Money'", &money.replace(unit, "'Unit'")));
    assert_eq!(schema.formatted("RESOLVED").unwrap(), Some(quoted(&inlined)));
    assert!(schema.is_equivalent(&parse(&inlined)));
    assert!(!schema.is_equivalent(&parse(&inlined.replace("EUR", "USD"))));
    assert_eq!(
        schema.encode(&[], r#"{"tax":{"unit":"EUR","sum":{"unit":"EUR"}}}"#).unwrap(),
        [0, 0]
    );

    // Only the outermost type of a reference is known by name.
    let inner = parse_with(&order("'Unit'"), &[&money], Checks::New).unwrap();
    assert_eq!(inner.canonical(), quoted(&order(unit)));
    assert!(parse_with(&inner.canonical(), &[&money], Checks::New).unwrap().is_equivalent(&inner));

    for references in [vec![tax.as_str()], vec![&money, &tax.replace("EUR", "USD")], vec!["{"]] {
        let error = parse_with(&order("'Tax'"), &references, Checks::New).unwrap_err();
        assert!(error.to_string().starts_with("reference used: line 1: "), "{error}");
    }
}
