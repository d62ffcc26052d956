%%%% Dates.

%% date_parse(+Text, +Format, +Zone, -Time) is det.
%
% Time is the moment that Text names, as a float of seconds since 1970. Format is as for `date_format/4`; with `iso` the
% time of day and the offset may be missing. Zone counts only if Text has no offset or zone of its own. A text that does
% not fit throws `syntax_error(date(Why))`.
%
% In all predicates of dates, Zone is a name such as `"Europe/Berlin"` or `utc`, or an offset such as `"+05:30"`. The
% rules of the zones are built into Synod. A local time that a change of the clocks skips is moved on by the length of
% the gap, and one that occurs twice is the first. A given Time is a number of seconds, or an `iso` text with an offset.
%
% ```
% ?- date_parse("01.07.2027 14:00", "%d.%m.%Y %H:%M", "Europe/Berlin", Time).
%    Time = 1814443200.0.
% ```
date_parse(Text, Format, Zone, Time) :-
    host(date_parse(Text, Format, Zone), Time).

%% date_format(+Time, +Format, +Zone, -Text) is det.
%
% Text is Time as the clocks of Zone show it. Format is `iso` for RFC 3339, or a text with the
% [directives of strftime](https://docs.rs/jiff/1/jiff/fmt/strtime/). Names of days and months are English.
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
% Sum is Amount after Time. `years(N)`, `months(N)`, `weeks(N)` and `days(N)` keep the time of day in Zone, and a day that
% the month lacks becomes its last. `hours(N)`, `minutes(N)` and `seconds(N)` are elapsed time. N may be negative, and
% only seconds have fractions. The amounts of a list are added one after another.
%
% ```
% ?- date_add("2027-01-31T09:00+01:00", months(3), "Europe/Berlin", T), date_format(T, iso, "Europe/Berlin", Text).
%    T = 1809068400.0, Text = "2027-04-30T09:00:00+02:00".
% ```
date_add(Time, Amount, Zone, Sum) :-
    host(date_add(Time, Amount, Zone), Sum).

%% date_parts(?Time, +Zone, ?Parts) is semidet.
%
% Time has these Parts in Zone: a list with any of `year(N)`, `month(N)`, `day(N)`, `hour(N)`, `minute(N)`, `second(N)`
% and `microsecond(N)`, or all of them if Parts is unbound. A given Time also has `weekday(N)`, from 1 for Monday, and
% `offset(Seconds)` east of UTC. An unbound Time is made of the parts: the year is required, and those that are missing
% are as small as possible.
%
% ```
% ?- date_parts(1814443200, "Asia/Tokyo", [hour(H), weekday(D)]).
%    H = 21, D = 4.
% ?- date_parts(Time, utc, [year(2027), month(7)]).
%    Time = 1814400000.0.
% ```
date_parts(Time, Zone, Parts) :-
    host(date_parts(Time, Zone, Parts), Time-Parts).
