%%%% Dates.

%% date_parse(+Text, +Format, +Zone, -Time) is det.
%
% Parses Text into a float of seconds since 1970. Format is as for `date_format/4`; with `iso`, the time of day and
% offset are optional. Zone applies if Text has no offset or zone. Invalid text throws `syntax_error(date(Why))`.
%
% ```
% ?- date_parse("01.07.2027 14:00", "%d.%m.%Y %H:%M", "Europe/Berlin", Time).
%    Time = 1814443200.0.
% ```
%
% In all date predicates, Zone is a name such as `"Europe/Berlin"` or `utc`, or an offset such as `"+05:30"`. Zone rules
% are built in. A local time skipped by a clock change moves forward by the gap, and an ambiguous time means the earlier
% one. An input Time is a number of seconds, or an `iso` text with an offset.
date_parse(Text, Format, Zone, Time) :-
    host(date_parse(Text, Format, Zone), Time).

%% date_format(+Time, +Format, +Zone, -Text) is det.
%
% Formats Time in Zone. Format is `iso` for RFC 3339, or a [strftime pattern](https://docs.rs/jiff/1/jiff/fmt/strtime/).
% Day and month names are English.
%
% ```
% ?- date_format(1814443200, iso, "Europe/Berlin", Text).
%    Text = "2027-07-01T14:00:00+02:00".
% ?- date_format(1814443200, "%a %F", utc, Text).
%    Text = "Thu 2027-07-01".
% ```
date_format(Time, Format, Zone, Text) :-
    host(date_format(Time, Format, Zone), Text).

%% date_add(+Time, +Amount, +Zone, -Sum) is det.
%
% Adds Amount, or a list of amounts in order, to Time. `years(N)`, `months(N)`, `weeks(N)` and `days(N)` keep the local
% time of day, and clamp to the end of the month. `hours(N)`, `minutes(N)` and `seconds(N)` are elapsed time. N may be
% negative; only seconds may be fractional.
%
% ```
% ?- date_add("2027-01-31T09:00+01:00", months(3), "Europe/Berlin", T), date_format(T, iso, "Europe/Berlin", Text).
%    T = 1809068400.0, Text = "2027-04-30T09:00:00+02:00".
% ```
date_add(Time, Amount, Zone, Sum) :-
    host(date_add(Time, Amount, Zone), Sum).

%% date_parts(?Time, +Zone, ?Parts) is semidet.
%
% Converts between Time and a list with any of `year(N)`, `month(N)`, `day(N)`, `hour(N)`, `minute(N)`, `second(N)` and
% `microsecond(N)`. An unbound Parts gets all of these. With a bound Time, you can also ask for `weekday(N)` (Monday is
% 1) and `offset(Seconds)` east of UTC. To build a Time, give at least the year; missing parts default to their minimum.
%
% ```
% ?- date_parts(1814443200, "Asia/Tokyo", [hour(H), weekday(D)]).
%    H = 21, D = 4.
% ?- date_parts(Time, utc, [year(2027), month(7)]).
%    Time = 1814400000.0.
% ```
date_parts(Time, Zone, Parts) :-
    host(date_parts(Time, Zone, Parts), Time-Parts).
