use super::*;
use proptest::prelude::*;

const NOW: u64 = 1_614_265_330;

#[derive(Clone)]
struct Example {
    scheme: Scheme,
    secret: String,
    /// The signature comes first.
    headers: Vec<(&'static str, String)>,
    body: Vec<u8>,
}

/// The test values of GitHub's manual and of the libraries of Standard Webhooks, and a header from Stripe's library for Node.
fn examples() -> [Example; 3] {
    let example = |scheme, secret: &str, body: &str, headers: &[(&'static str, &str)]| Example {
        scheme,
        secret: secret.to_owned(),
        headers: headers.iter().map(|it| (it.0, it.1.to_owned())).collect(),
        body: body.into(),
    };
    let github = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";
    let stripe = "t=1614265330,v1=897f68c862bfd03b92eb36adcc0d10eeaa5b95b36a335343dcab7418b73f72cd";
    [
        example(
            Scheme::GitHub,
            "It's a Secret to Everybody",
            "Hello, World!",
            &[("x-hub-signature-256", github)],
        ),
        example(
            Scheme::Stripe,
            "whsec_example",
            r#"{"id":"evt_1","type":"invoice.paid"}"#,
            &[("stripe-signature", stripe)],
        ),
        example(
            Scheme::Standard,
            concat!("whsec_", "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"),
            r#"{"test": 2432232314}"#,
            &[
                ("webhook-signature", "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="),
                ("webhook-id", "msg_p5jXN8AQM9LWM0D4loKWxJek"),
                ("webhook-timestamp", "1614265330"),
            ],
        ),
    ]
}

impl Example {
    fn at(&self, now: u64) -> Result<Delivery, Rejection> {
        let headers = (self.headers.iter())
            .map(|it| (it.0.parse().unwrap(), it.1.as_bytes().try_into().unwrap()));
        self.scheme.verify(&self.secret, &headers.collect(), &self.body, now)
    }

    fn rejection(&self, change: impl FnOnce(&mut Self)) -> Option<Rejection> {
        let mut changed = self.clone();
        change(&mut changed);
        changed.at(NOW).err()
    }
}

#[test]
fn the_makers_examples_hold_for_five_minutes_around_their_time() {
    let [github, stripe, standard] = examples();
    assert!(github.at(0).is_ok());
    assert_eq!(stripe.at(NOW).unwrap().event.unwrap(), "invoice.paid");
    for (example, key) in [(stripe, "evt_1"), (standard, "msg_p5jXN8AQM9LWM0D4loKWxJek")] {
        assert_eq!([NOW - 300, NOW + 300].map(|now| example.at(now).unwrap().key), [key; 2]);
        assert_eq!(
            [NOW - 301, NOW + 301].map(|now| example.at(now).err()),
            [Some(Rejection::Stale); 2]
        );
    }
}

#[test]
fn one_right_signature_by_one_of_the_secrets_is_enough() {
    for example in examples() {
        assert_eq!(
            example.rejection(|it| it.secret = format!("[\"AAAA\", \"{}\"]", it.secret)),
            None
        );
        assert_eq!(example.rejection(|it| it.secret = "AAAA".into()), Some(Rejection::Mismatch));
        for empty in ["[]", "[\"\"]"] {
            assert_eq!(example.rejection(|it| it.secret = empty.into()), Some(Rejection::NoSecret));
        }
    }
    let [_, stripe, standard] = examples();
    assert_eq!(stripe.rejection(|it| it.headers[0].1.insert_str(0, "v0=00,v1=00,")), None);
    assert_eq!(standard.rejection(|it| it.headers[0].1.insert_str(0, "v1a,AAAA v1,AAAA ")), None);
    assert_eq!(standard.rejection(|it| it.headers[1].1.push('2')), Some(Rejection::Mismatch));
    for example in [stripe, standard] {
        for (old, new) in [("v1", "v0"), ("1614265330", "1614265331")] {
            let change = |it: &mut Example| {
                it.headers.iter_mut().for_each(|it| it.1 = it.1.replace(old, new))
            };
            assert_eq!(example.rejection(change), Some(Rejection::Mismatch));
        }
    }
}

proptest! {
    #[test]
    fn no_other_body_or_signature_is_taken(
        at: prop::sample::Index,
        bit in 0..8,
        header in "(t=|v1=|v1,|sha256=|1614265330|[, =é]|[0-9a-f]{0,64}){0,8}",
    ) {
        for example in examples() {
            prop_assert!(example.rejection(|it| *at.get_mut(&mut it.body) ^= 1_u8 << bit).is_some());
            prop_assert!(example.rejection(|it| it.headers[0].1.clone_from(&header)).is_some());
        }
    }
}

#[test]
fn a_secret_with_spare_bits_and_a_body_with_half_an_emoji_are_taken() {
    let [.., mut example] = examples();
    example.body = br#"{"type":"cut","note":"a\ud83d"}"#.to_vec();
    let signed = [b"msg_p5jXN8AQM9LWM0D4loKWxJek.1614265330.", &example.body[..]].concat();
    let mac = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"a"), &signed);
    example.headers[0].1 = format!("v1,{}", BASE64_NOPAD.encode(mac.as_ref()));
    for secret in ["whsec_YQ==", "whsec_YR==", "whsec_Yf"] {
        example.secret = secret.to_owned();
        assert_eq!(example.at(1_614_265_330).unwrap().event.as_deref(), Some("cut"));
    }
}
