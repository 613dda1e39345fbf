"""The form for signing up."""

from django import forms
from django.contrib.auth.models import User


class SignupForm(forms.Form):
    """A new customer, whose address is also their username."""

    email = forms.EmailField(max_length=150)
    name = forms.CharField(max_length=150)
    password = forms.CharField(min_length=8, strip=False, widget=forms.PasswordInput)

    def clean_email(self) -> str:
        """Reject an address that has an account."""
        email = self.cleaned_data["email"]
        if User.objects.filter(username__iexact=email).exists():
            raise forms.ValidationError("This address already has an account.")
        return email

    def save(self) -> User:
        """Create the account."""
        fields = self.cleaned_data
        email = fields["email"]
        return User.objects.create_user(email, email, fields["password"], first_name=fields["name"])
